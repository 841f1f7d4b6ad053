# Three placement members and three nodes on one machine, with TLS and a backup.
# See docs/containers.md.
name: flotilla

x-container: &container
  image: flotilla:local
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 2g # a node takes at most half as its budget

x-server: &server
  <<: *container
  restart: unless-stopped
  stop_grace_period: 15s # SIGTERM drains a node: --drain-ms and 7 seconds
  depends_on:
    init: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, flotilla-probe, readyz]
    interval: 5s
    timeout: 5s
    start_period: 60s

x-environment: &environment
  FLOTILLA_PLACEMENT: &members placement-0:7001,placement-1:7001,placement-2:7001
  FLOTILLA_HTTP_LISTEN: 0.0.0.0:8001

services:
  # Renews the certificates. Only its first run lets placement-0 create a cluster.
  init:
    <<: *container
    entrypoint:
      - sh
      - -euc
      - |
        cd /etc/flotilla/certs
        if [ ! -f ca/ca.crt ]; then
            touch /var/lib/flotilla/create-cluster
            flotilla cert create-ca --ca-dir ca
        fi
        flotilla cert create-client root --ca-dir ca --certs-dir root
        flotilla cert create-client monitor --ca-dir ca --certs-dir monitor
        flotilla cert create-node placement --ca-dir ca --certs-dir placement
        for name in node-0 node-1 node-2; do
            flotilla cert create-node node:$$name --ca-dir ca --certs-dir $$name \
                --hosts localhost,127.0.0.1,$$name
        done
    volumes: ["placement-0:/var/lib/flotilla", "certs:/etc/flotilla/certs"]

  placement-0:
    <<: *server
    entrypoint: [flotilla-member]
    command: --listen 0.0.0.0:7001 --advertise placement-0:7001
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/placement}
    volumes: ["placement-0:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:8001:8001"] # the console

  placement-1:
    <<: *server
    entrypoint: [flotilla-member]
    command: --listen 0.0.0.0:7001 --advertise placement-1:7001
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/placement}
    volumes: ["placement-1:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:8002:8001"] # the console

  placement-2:
    <<: *server
    entrypoint: [flotilla-member]
    command: --listen 0.0.0.0:7001 --advertise placement-2:7001
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/placement}
    volumes: ["placement-2:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:8003:8001"] # the console

  node-0:
    <<: *server
    command: node --data-dir data --listen 0.0.0.0:7101 --advertise node-0:7101 --labels zone=a
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/node-0}
    volumes: ["node-0:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:7101:7101"]

  node-1:
    <<: *server
    command: node --data-dir data --listen 0.0.0.0:7101 --advertise node-1:7101 --labels zone=b
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/node-1}
    volumes: ["node-1:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:7102:7101"]

  node-2:
    <<: *server
    command: node --data-dir data --listen 0.0.0.0:7101 --advertise node-2:7101 --labels zone=c
    environment: {<<: *environment, FLOTILLA_CERTS_DIR: /etc/flotilla/certs/node-2}
    volumes: ["node-2:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]
    ports: ["127.0.0.1:7103:7101"]

  # A continuous backup of the last seven days.
  backup:
    <<: *container
    restart: unless-stopped
    stop_signal: SIGINT # gives it 20 seconds to store the last changes, even through a stall
    stop_grace_period: 60s
    depends_on:
      placement-0: &healthy {condition: service_healthy}
      placement-1: *healthy
      placement-2: *healthy
      node-0: *healthy
      node-1: *healthy
      node-2: *healthy
    entrypoint:
      - sh
      - -uc
      - |
        exec flotilla backup run --to "$$TARGET" --continuous --keep-for 7d
    environment:
      TARGET: /var/lib/flotilla/backup
      FLOTILLA_PLACEMENT: *members
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs/root
    volumes: ["backup:/var/lib/flotilla", "certs:/etc/flotilla/certs:ro"]

  # docker compose run --rm cli admin status
  cli:
    <<: *container
    profiles: [tools]
    environment:
      FLOTILLA_PLACEMENT: *members
      FLOTILLA_ROUTER: node-0:7101,node-1:7101,node-2:7101
      FLOTILLA_CERTS_DIR: /etc/flotilla/certs/root
    volumes: ["certs:/etc/flotilla/certs:ro"]

volumes:
  backup:
  certs:
  placement-0:
  placement-1:
  placement-2:
  node-0:
  node-1:
  node-2:
