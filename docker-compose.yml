# Five independent Redis nodes on the loopback interface, ports 7101 to 7105. They know nothing of each other: no
# replicas, no cluster. Every write is in the append-only file, and on the disk, before it is answered; so a node that
# is killed and started again still has its locks, and tickets of any length work.
#
#   docker compose up -d            or, with the older program:  docker-compose up -d
#   export REDLOCK_NODES=$(seq -s, -f 'redis://127.0.0.1:%g?durable=true' 7101 7105)
#   redlock init --never-used       once, on new volumes; otherwise the first lock waits for 36 s
#   docker compose kill node2       a node that dies;  start node2  brings it back, to grant again after 3 s
#   docker compose pause node3      a node that hangs; unpause node3  lets it go on
#   docker compose down --volumes   stops them and deletes their data
#
# Two profiles add a node that consists of several servers. `docker compose kill` fails it over in about 5 s,
# and new locks then wait for 36 s. These servers have no append-only file, so they refuse tickets above 30 s.
#
#   docker compose --profile sentinel up -d    redis+sentinel://127.0.0.1:7311,127.0.0.1:7312,127.0.0.1:7313/main
#   docker compose --profile cluster up -d     redis://127.0.0.1:7201, a member of three shards with a replica each
#
# There is no password: whoever can reach the ports can take the locks. Use this for development and tests.
#
# REDLOCK_IMAGE names another image; it needs redis-server, redis-cli and a shell.

x-node: &node
  image: ${REDLOCK_IMAGE:-redis:7.2-alpine}
  # Protected mode would refuse clients from outside the container where the image does not turn it off.
  command:
    - redis-server
    - --port
    - "6379"
    - --dir
    - /data
    - --appendonly
    - "yes"
    - --appendfsync
    - always
    - --save
    - ""
    - --protected-mode
    - "no"
  healthcheck:
    # redis-cli succeeds whatever the answer is; a node that is still loading does not say PONG.
    test: ["CMD-SHELL", "test \"$$(redis-cli -p 6379 ping)\" = PONG"]
    interval: 2s
    timeout: 2s
    retries: 10

# Servers announce their addresses to clients. So those of a profile share the network of one container, in which 127.0.0.1 and a
# port mean the same as on this machine.
x-network: &network
  image: ${REDLOCK_IMAGE:-redis:7.2-alpine}
  command: ["sh", "-c", "trap exit TERM; while :; do sleep 1; done"]

x-replicated: &replicated
  image: ${REDLOCK_IMAGE:-redis:7.2-alpine}
  profiles: [sentinel]
  network_mode: service:sentinel-network

x-sentinel: &sentinel
  <<: *replicated
  command:
    - sh
    - -c
    - |
      test -e /tmp/sentinel.conf || {
        echo "sentinel monitor main 127.0.0.1 7301 2"
        echo "sentinel down-after-milliseconds main 2000"
        echo "sentinel failover-timeout main 5000"
      } >/tmp/sentinel.conf
      exec redis-server /tmp/sentinel.conf --sentinel --port $$PORT --protected-mode no

x-member: &member
  image: ${REDLOCK_IMAGE:-redis:7.2-alpine}
  profiles: [cluster]
  network_mode: service:cluster-network
  command:
    - sh
    - -c
    - exec redis-server --port $$PORT --dir /tmp --protected-mode no --cluster-enabled yes --cluster-node-timeout 2000

services:
  node1:
    <<: *node
    ports: ["127.0.0.1:7101:6379"]
    volumes: ["node1:/data"]
  node2:
    <<: *node
    ports: ["127.0.0.1:7102:6379"]
    volumes: ["node2:/data"]
  node3:
    <<: *node
    ports: ["127.0.0.1:7103:6379"]
    volumes: ["node3:/data"]
  node4:
    <<: *node
    ports: ["127.0.0.1:7104:6379"]
    volumes: ["node4:/data"]
  node5:
    <<: *node
    ports: ["127.0.0.1:7105:6379"]
    volumes: ["node5:/data"]

  sentinel-network:
    <<: *network
    profiles: [sentinel]
    ports: ["127.0.0.1:7301-7302:7301-7302", "127.0.0.1:7311-7313:7311-7313"]
  server1: {<<: *replicated, command: redis-server --port 7301 --dir /tmp --protected-mode no}
  server2: {<<: *replicated, command: redis-server --port 7302 --dir /tmp --protected-mode no --replicaof 127.0.0.1 7301}
  sentinel1: {<<: *sentinel, environment: [PORT=7311]}
  sentinel2: {<<: *sentinel, environment: [PORT=7312]}
  sentinel3: {<<: *sentinel, environment: [PORT=7313]}

  cluster-network:
    <<: *network
    profiles: [cluster]
    ports: ["127.0.0.1:7201-7206:7201-7206"]
  member1: {<<: *member, environment: [PORT=7201]}
  member2: {<<: *member, environment: [PORT=7202]}
  member3: {<<: *member, environment: [PORT=7203]}
  member4: {<<: *member, environment: [PORT=7204]}
  member5: {<<: *member, environment: [PORT=7205]}
  member6: {<<: *member, environment: [PORT=7206]}
  cluster-setup:
    <<: *member
    command:
      - sh
      - -c
      - |
        for port in 7201 7202 7203 7204 7205 7206; do
          until redis-cli -p $$port ping; do sleep 1; done
          members="$$members 127.0.0.1:$$port"
        done
        redis-cli --cluster create $$members --cluster-replicas 1 --cluster-yes

volumes:
  node1:
  node2:
  node3:
  node4:
  node5:
