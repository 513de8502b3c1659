# Three core nodes, two edges and the dev server's page behind a load balancer, on one machine:
#
#   make docker    # the image, from these sources
#   BARRAGE_BOOTSTRAP=true docker compose -f fleet/compose/compose.yaml up
#
# The variable creates the cluster. Leave it out later: nodes without data then wait.
# "page" prints the address to open. Certificates and keys are made at the first start and
# stay in the volume "keys"; "docker compose down --volumes" deletes them with all rooms.
name: barrage

x-barrage: &barrage
  image: ${BARRAGE_IMAGE:-barrage:latest}
  restart: unless-stopped
  depends_on:
    keys: {condition: service_completed_successfully}

services:
  keys:
    image: ${BARRAGE_IMAGE:-barrage:latest}
    command: [dev, keys, --dir=/data, "--core=core-1,core-2,core-3", "--edge=edge-1,edge-2"]
    volumes: ["keys:/data"]

  core-1:
    <<: *barrage
    command: [core, --node=core-1, --region=local, --data=/data, --tls=/keys/core-1, "--listen=core-1:7000", "--join=core-1:7000,core-2:7000,core-3:7000", "--bootstrap=${BARRAGE_BOOTSTRAP:-false}", --survive=zone, --home=local]
    volumes: ["core-1:/data", "keys:/keys:ro"]
  core-2:
    <<: *barrage
    command: [core, --node=core-2, --region=local, --data=/data, --tls=/keys/core-2, "--listen=core-2:7000", "--join=core-1:7000,core-2:7000,core-3:7000"]
    volumes: ["core-2:/data", "keys:/keys:ro"]
  core-3:
    <<: *barrage
    command: [core, --node=core-3, --region=local, --data=/data, --tls=/keys/core-3, "--listen=core-3:7000", "--join=core-1:7000,core-2:7000,core-3:7000"]
    volumes: ["core-3:/data", "keys:/keys:ro"]

  # Clients get the address of the balancer, which reports theirs from one of Docker's networks.
  # per_address is off, because Docker can hide addresses on a published port.
  edge-1:
    <<: *barrage
    command: [edge-node, --name=edge-1, --region=local, --tls=/keys/edge-1, "--core=core-1:7000,core-2:7000,core-3:7000", "--listen-http=edge-1:8080", "--ops-listen=edge-1:8090", "--advertise=${BARRAGE_WS:-ws://localhost:8080/v1/ws}", "--proxy-trusted=10.0.0.0/8,172.16.0.0/12,192.168.0.0/16", --limits-per-address=0, "--auth-keys=EdDSA:/keys/visitors/token.pub", --filter-keys=/keys/operator/filter.pub]
    volumes: ["keys:/keys:ro"]
  edge-2:
    <<: *barrage
    command: [edge-node, --name=edge-2, --region=local, --tls=/keys/edge-2, "--core=core-2:7000,core-3:7000,core-1:7000", "--listen-http=edge-2:8080", "--ops-listen=edge-2:8090", "--advertise=${BARRAGE_WS:-ws://localhost:8080/v1/ws}", "--proxy-trusted=10.0.0.0/8,172.16.0.0/12,192.168.0.0/16", --limits-per-address=0, "--auth-keys=EdDSA:/keys/visitors/token.pub", --filter-keys=/keys/operator/filter.pub]
    volumes: ["keys:/keys:ro"]

  page:
    <<: *barrage
    command: [dev, page, "--http=page:8080", --keys=/keys, "--core=core-1:7000", "--url=${BARRAGE_URL:-http://localhost:8080}"]
    volumes: ["keys:/keys"]

  balancer:
    image: haproxy:lts-alpine
    restart: unless-stopped
    depends_on: [edge-1, edge-2, page]
    ports: ["8080:8080"]
    volumes: ["./haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]

volumes: {keys: {}, core-1: {}, core-2: {}, core-3: {}}
