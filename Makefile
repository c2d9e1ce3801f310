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
# compiles everything again. Each build there also sets REDLOCK_TEST_TIER=traits.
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
define help_text
Usual targets:
  make demo             watch two clients compete for a lock while five servers are killed and restarted
  make test             install what is missing, and run the usual tests
  make check            lint what has changed, and test the core and the API
  make redlock          build the command, with TLS; TRAITS=TLS,PostgreSQL,MySQL,Etcd chooses other traits
  make redlock-sim      build the simulator
  make install          install the programs that have been built, below PREFIX (/usr/local)
  make uninstall        remove them
  make deb              make a Debian package
  make bench            measure the lock beside a bare client, and how each feature scales
  make docs             build the pages of the API

More tests:
  make test-traits      the tests that need TLS, PostgreSQL, MySQL or etcd
  make test-all         also the slow tests, all seeds, and Debian 13
  make test-compose     on the containers of docker-compose.yml; needs Docker
  make test-failovers   each failover in each topology, or those in ROWS; needs root
  make test-debian13    on Redis and Valkey in Debian 13; needs root
  make test-kubernetes  give the documented manifests to a control plane; needs root
  make test-portable    on the POSIX calls that macOS uses

Checks:
  make lint             check the format, the shell scripts and the pages
  make sim              run all scenarios, and sweeps of SIM_SEEDS seeds (3000)
  make mutants          check that each deliberate bug is noticed
  make model            check the rules with spin
  make budget           check the instructions, allocations and memory of a lock
  make sanitize         run tests under the thread and address sanitizers
  make fuzz             fuzz the parsers for two minutes
  make macos            type-check for macOS

Pages and releases:
  make charts           draw the charts of the pages
  make compare          run this library, redis-py and pottery through the same faults
  make api              name the API breaks since the last release, or SINCE=commit
  make release          check a release, and make its files; TRIAL=yes skips the checks
endef

help:
	@: $(info $(help_text))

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
	@.ci/checks/budget $(built)-bench

check: changed = $(shell git diff --name-only --diff-filter=d HEAD -- '*.swift'; git ls-files --others --exclude-standard '*.swift')
check:
	$(if $(changed),swift format lint --strict --parallel $(changed))
	@.ci/needs
	@REDLOCK_TEST_TIER=serverless .ci/test $(SWIFT_FLAGS)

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
	@REDLOCK_TEST_TIER=traits swift build --build-tests --quiet $(TESTED) $(SWIFT_FLAGS)

# The builds without any package trait and with all of them. The second runs only the tests that depend on a trait.
selection = --filter '$(shell .ci/checks/trait-tests)'
slow = $(REDLOCK_TEST_SLOW)
test-traits:
	@.ci/step plain .ci/checks/plain $(SWIFT_FLAGS)
	@NEEDS=traits .ci/needs
	@REDLOCK_TEST_TIER=traits REDLOCK_TEST_SLOW=$(slow) .ci/step stores .ci/test $(only_io) $(TESTED) $(SWIFT_FLAGS) $(selection)

# What `make test-all` adds to `make test`. The tests that compute run apart, because with all seeds they would starve the servers.
test-rest: slow = all
test-rest: selection =
test-rest: test-traits
	@REDLOCK_TEST_SLOW=all .ci/step seeds .ci/test $(subst --skip,--filter,$(only_io)) $(SWIFT_FLAGS)
	@SWIFT_FLAGS="$(only_io) $(SWIFT_FLAGS)" .ci/step debian13 .ci/release/debian13 redis
	@SWIFT_FLAGS="--filter RedlockStoreTests --filter RedlockIntegrationTests $(SWIFT_FLAGS)" .ci/step valkey .ci/release/debian13 valkey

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
	@.ci/release/install $(built)

uninstall:
	@.ci/release/install --remove

deb: redlock redlock-sim
	@.ci/release/deb $(built)

release:
	@.ci/release/run

api:
	@.ci/release/api $(SINCE)

test-compose:
	@.ci/needs
	@SWIFT_FLAGS="$(SWIFT_FLAGS)" .ci/checks/compose

test-failovers:
	@REDLOCK_TEST_ROWS="$(ROWS)" SERVERS="$(SERVERS)" .ci/checks/failovers $(TESTED) $(SWIFT_FLAGS)

test-kubernetes:
	@.ci/pages/kubernetes

# If no chroot can be made, prints one line and fails with 78. A chroot needs root, debootstrap and a source of packages.
test-debian13:
	@REDLOCK_TEST_SLOW=all SWIFT_FLAGS="$(only_io) $(SWIFT_FLAGS)" .ci/release/debian13 redis valkey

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
	@.ci/checks/fuzz

lint:
	swift format lint --strict --parallel --recursive Package.swift Sources Simulation Tests \
		$(addprefix docs/examples/service/,Package.swift Sources)
	@.ci/checks/throttled
	@.ci/checks/shell
	@.ci/pages/links
	@.ci/pages/figures

macos:
	@NEEDS=macos .ci/needs
	@.ci/checks/macos

sim: redlock-sim
	@sim=$(built)-sim; set -e; \
	"$$sim" run Simulation/Scenarios/*/*.sim Simulation/Regressions/*.sim; \
	"$$sim" explore --depth 1; "$$sim" coverage Simulation/Scenarios/*/*.sim; "$$sim" cost; "$$sim" curves; .ci/checks/binomial "$$sim"; \
	"$$sim" determinism --seeds 200; "$$sim" sweep --seeds $(SIM_SEEDS); \
	"$$sim" sweep --profile fencing --seed 72000000 --seeds $(SIM_SEEDS); \
	for profile in clock amnesia chaos operators rollout modes stores restarts tickets leaders; do \
		"$$sim" determinism --profile $$profile --seeds 20; \
		"$$sim" sweep --profile $$profile --seed 1000 --seeds 100; done

# Builds a second simulator, from a copy of the core with deliberate bugs. Then the same for the tests of the other layers.
mutants: redlock-sim
	@$(built)-sim mutants
	@$(built)-sim explore plain-2 --depth 1 --mutant validity-ignores-elapsed >/dev/null; [ $$? = 1 ]
	@.ci/checks/mutants

# Draws the charts of the documentation again.
charts: redlock-sim
	@.ci/pages/charts $(built)-sim

compare: redlock-sim
	@.ci/pages/compare $(built)-sim

model:
	@.ci/checks/model

docs:
	@NEEDS=traits .ci/needs
	@REDLOCK_TEST_TIER=traits .ci/pages/docc $(TESTED) $(SWIFT_FLAGS)
