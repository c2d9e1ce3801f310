# Each target is one command. `make` alone lists the targets.
SWIFT_FLAGS ?=
BENCH_FLAGS ?=
# The seeds of each long sweep of `make sim`.
SIM_SEEDS ?= 3000
# The package traits of the command: any of TLS, PostgreSQL, MySQL and Etcd. The library of each is loaded when a URL
# needs it. `make redlock TRAITS=` builds without any.
TRAITS ?= TLS
comma := ,
empty :=
space := $(empty) $(empty)
traits = $(subst $(space),$(comma),$(strip $(TRAITS)))
with_traits = $(if $(traits),--traits $(traits))
# One folder for all traits, so that `make install` finds the last build.
trait_flags = $(with_traits) --scratch-path .build-traits -debug-info-format none
needs = NEEDS=$(traits) .ci/needs

# Builds the program that the target names. It contains the Swift runtime, and hiredis, whose shared library has another name in each
# release of Debian. The linker takes hiredis' archive because it first searches a folder that has nothing else. glibc stays shared,
# because the libraries of the traits are loaded at run time.
# Without a RUNPATH, the program loads no library from its own folder.
archives = .build-traits/archives
hiredis = $(or $(wildcard /usr/local/lib/libhiredis.a),"$$(clang -print-file-name=libhiredis.a)")
define build_program
@$(needs)
@mkdir -p $(archives) && cp $(hiredis) $(archives)
swift build -c release --static-swift-stdlib --disable-local-rpath -Xlinker -L$(archives) --product $@ $(trait_flags)
endef

# `make test-all` also tests a build with every package trait. It has a folder of its own, because a build with other traits
# compiles everything again.
every_trait = --traits TLS,PostgreSQL,MySQL,Etcd
TESTED = $(every_trait) --scratch-path .build-tested
# Leaves out the test targets that only compute. Package traits, system libraries and sanitizers do not change their results.
only_io = --skip RedlockCoreTests --skip RedlockSimulationTests

# The command as `make redlock` builds it.
built = .build-traits/release/redlock
# Where `make install` installs. DESTDIR is a folder that takes the place of /, for packages.
PREFIX ?= /usr/local
DESTDIR ?=
export PREFIX DESTDIR
# Without it, SwiftPM writes the package traits into each command in random order, and compiles everything again.
export SWIFT_DETERMINISTIC_HASHING = 1
MAKEFLAGS += --no-print-directory

.PHONY: help api bench budget build-trait-tests charts check compare deb demo docs fuzz install release test test-all test-portable test-rest test-traits test-compose test-debian13 test-failovers test-kubernetes redlock redlock-bench redlock-sim sanitize sim lint macos model mutants uninstall
help:
	@echo "make redlock   build the command, with TLS; TRAITS=TLS,PostgreSQL,MySQL,Etcd or TRAITS= chooses others"
	@echo "make redlock-sim   build the simulator"
	@echo "make install   install the programs that have been built, with manual pages and completions, below PREFIX (/usr/local)"
	@echo "make uninstall remove them"
	@echo "make deb       make a package for this and later releases of Debian or Ubuntu (installs debhelper if it is missing)"
	@echo "make release   check a release, and make its tar, package and check sums; TRIAL=yes tries it before a release"
	@echo "make api       name the changes of the public API that break callers of the last release, or of SINCE=commit"
	@echo "make demo      watch two contenders, and nodes that die and come back (installs what is missing)"
	@echo "make check     check the format and run the tests that a change of the core needs (a minute)"
	@echo "make test      install what is missing, and run swift test with a short report"
	@echo "make test-traits   the tests that need TLS, PostgreSQL, MySQL or etcd"
	@echo "make test-all  also test other stores, TLS, live faults, all seeds, and Debian 13 where it can"
	@echo "make test-portable the tests with threads and sockets, on the POSIX calls that macOS uses in place of those of Linux"
	@echo "make test-compose  run tests on the containers of docker-compose.yml (needs a Docker engine)"
	@echo "make test-failovers   a lock through each failover in each topology, or only those in ROWS=\"/sentinel/ cut-off\" (needs root)"
	@echo "make test-debian13 build and run the tests with real servers in Debian 13, on Redis and on Valkey"
	@echo "make test-kubernetes   give the documented manifests to the API server and the scheduler of Kubernetes"
	@echo "make bench     measure the lock beside a bare client, and how the cost of each feature grows; TRAITS= adds stores"
	@echo "make budget    check the instructions and allocations of a lock and the memory of a lease against their limits"
	@echo "make sanitize  the tests with threads and sockets under both sanitizers; TRAITS= adds stores"
	@echo "make fuzz      fuzz the readers of replies, keys and arguments for two minutes"
	@echo "make sim       the simulator: all scenarios, small runs in full, and sweeps of SIM_SEEDS seeds (3,000)"
	@echo "make mutants   check that the simulator or a test notices each deliberate bug"
	@echo "make compare   run this library, redis-py and pottery through the same faults on real servers (ten minutes)"
	@echo "make charts    draw the charts of the documentation again, with the simulator"
	@echo "make model     check the rules, and broken variants of them, in a model for spin (installs spin if it is missing)"
	@echo "make docs      the pages of the API; fails on a public symbol without documentation"
	@echo "make lint      check the format, the number of targets, and the links of the pages"
	@echo "make macos     type-check the library, the command and the API tests for macOS (installs what is missing)"

demo:
	@.ci/needs
	@swift build --product redlock-demo $(SWIFT_FLAGS)
	@"$$(swift build --show-bin-path)/redlock-demo"

redlock-bench:
	$(build_program)

bench: redlock-bench redlock redlock-sim
	@$(built)-bench $(BENCH_FLAGS)
	@$(if $(BENCH_FLAGS),,$(built)-bench features)

budget: redlock-bench
	@NEEDS=budget .ci/needs
	@.ci/budget $(built)-bench

check: lint
	@.ci/needs
	@.ci/test --filter RedlockCoreTests --filter RedlockAPITests $(SWIFT_FLAGS)

test:
	@.ci/needs
	@.ci/test $(SWIFT_FLAGS)

test-all:
	@.ci/step test $(MAKE) test
	@$(MAKE) test-rest

test-portable:
	@.ci/needs
	@.ci/test $(only_io) -Xswiftc -DPORTABLE -Xcc -DPORTABLE --scratch-path .build-portable $(SWIFT_FLAGS)

# Only builds what `make test-traits` runs, so that CI can compile it beside the optimised build.
build-trait-tests:
	@swift build --build-tests --quiet $(TESTED) $(SWIFT_FLAGS)

# The builds without any package trait and with all of them. The second runs only the tests that depend on a trait.
selection = --filter '$(shell .ci/trait-tests)'
slow = $(REDLOCK_TEST_SLOW)
test-traits:
	@.ci/step plain .ci/plain $(SWIFT_FLAGS)
	@NEEDS=traits .ci/needs
	@REDLOCK_TEST_SLOW=$(slow) .ci/step stores .ci/test $(only_io) $(TESTED) $(SWIFT_FLAGS) $(selection)

# What `make test-all` adds to `make test`. The tests that compute run apart, because with all seeds they would starve the servers.
test-rest: slow = all
test-rest: selection =
test-rest: test-traits
	@REDLOCK_TEST_SLOW=all .ci/step seeds .ci/test $(subst --skip,--filter,$(only_io)) $(SWIFT_FLAGS)
	@SWIFT_FLAGS="$(only_io) $(SWIFT_FLAGS)" .ci/step debian13 .ci/debian13 redis
	@SWIFT_FLAGS="--filter RedlockStoreTests --filter RedlockIntegrationTests $(SWIFT_FLAGS)" .ci/step valkey .ci/debian13 valkey

redlock-sim:
	$(build_program)
	clang -O2 -shared -fPIC -Wl,-z,relro -ISimulation/ClockShim/include Simulation/ClockShim/*.c -o $(dir $(built))libredlock-clock.so

redlock:
	$(build_program)
	@echo "built: $(built), with the traits: $(or $(traits),none)"
	@echo "where it runs, it needs:" $$(readelf --dynamic $(built) | sed -n 's/.*(NEEDED).*\[\(.*\)\]/\1/p') \
		$(if $(traits),"and the library of a trait when a URL needs it")

# Compiles nothing: `sudo make install` often has no Swift, and would not know the traits of the last build.
install:
	@.ci/packaging/install $(built)

uninstall:
	@.ci/packaging/install --remove

deb: redlock redlock-sim
	@.ci/packaging/deb $(built)

release:
	@.ci/packaging/release

api:
	@.ci/api $(SINCE)

test-compose:
	@.ci/needs
	@SWIFT_FLAGS="$(SWIFT_FLAGS)" .ci/compose

test-failovers:
	@REDLOCK_TEST_ROWS="$(ROWS)" SERVERS="$(SERVERS)" .ci/failovers $(TESTED) $(SWIFT_FLAGS)

test-kubernetes:
	@.ci/kubernetes

# If no chroot can be made, prints one line and fails with 78. A chroot needs root, debootstrap and a source of packages.
test-debian13:
	@REDLOCK_TEST_SLOW=all SWIFT_FLAGS="$(only_io) $(SWIFT_FLAGS)" .ci/debian13 redis valkey

# The API tests get a process of their own. The other tests start programs, and each fork of a sanitized process holds up all of its threads.
sanitize: export ASAN_OPTIONS = detect_leaks=0
sanitize:
	@$(needs)
	@set -e; for sanitizer in thread address; do \
		flags="$(with_traits) --sanitize=$$sanitizer --scratch-path .build/$$sanitizer $(SWIFT_FLAGS)"; \
		.ci/test --filter RedlockAPITests $$flags; \
		.ci/test $(only_io) --skip RedlockAPITests $$flags; done

fuzz:
	@.ci/needs
	@.ci/fuzz

lint:
	swift format lint --strict --parallel --recursive Package.swift Sources Simulation Tests \
		$(addprefix docs/examples/service/,Package.swift Sources)
	@.ci/throttled
	@.ci/size
	@.ci/links

macos:
	@NEEDS=macos .ci/needs
	@.ci/macos

sim: redlock-sim
	@sim=$(built)-sim; set -e; \
	"$$sim" run Simulation/Scenarios/*/*.sim Simulation/Regressions/*.sim; \
	"$$sim" explore --depth 1; "$$sim" coverage Simulation/Scenarios/*/*.sim; "$$sim" cost; "$$sim" curves; .ci/binomial "$$sim"; \
	"$$sim" determinism --seeds 200; "$$sim" sweep --seeds $(SIM_SEEDS); \
	"$$sim" sweep --profile fencing --seed 72000000 --seeds $(SIM_SEEDS); \
	for profile in clock amnesia chaos operators rollout modes stores restarts; do \
		"$$sim" determinism --profile $$profile --seeds 20; \
		"$$sim" sweep --profile $$profile --seed 1000 --seeds 100; done

# Builds a second simulator, from a copy of the core with deliberate bugs. Then the same for the tests of the other layers.
mutants: redlock-sim
	@$(built)-sim mutants
	@$(built)-sim explore plain-2 --depth 1 --mutant validity-ignores-elapsed >/dev/null; [ $$? = 1 ]
	@.ci/mutants

# Draws the charts of the documentation again.
charts: redlock-sim
	@.ci/charts $(built)-sim

compare: redlock-sim
	@.ci/compare $(built)-sim

model:
	@.ci/model

docs:
	@NEEDS=traits .ci/needs
	@.ci/docs $(TESTED) $(SWIFT_FLAGS)
