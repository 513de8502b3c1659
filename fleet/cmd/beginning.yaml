# What this fleet runs, and where. "barrage fleet bootstrap" sets it up,
# and adds its public keys, branches and controller here.
# These are the common keys. docs/reference/fleet.md and "barrage fleet schema" list them all.
name: live

version:
  # The digest decides which image runs; the tag is only displayed. flux.images needs the comments after them.
  image: registry.example.com/barrage
  tag: 1.0.0 # {"$imagepolicy": "flux-system:barrage:tag"}
  digest: sha256:0000000000000000000000000000000000000000000000000000000000000000 # {"$imagepolicy": "flux-system:barrage:digest"}

git:
  url: https://git.example.com/live/fleet.git
  # author: {name: Fleet, email: fleet@example.com} # if the server accepts only known committers
  # signers: fleet-signers                    # only signed commits and merges are deployed

flux:
  # existing: true                            # SET THIS if the clusters have Flux already; a cluster can set it too
  # pull: registry                            # Secret for a private registry
  # timeout: 10m                              # for a part to become ready; allow for new machines

secrets:
  certificates: auto                          # each cluster issues and renews them, with the Secret ca
  # public_issuer: letsencrypt                # cert-manager issues the certificate that clients see
  # decryption: sops-age                      # Flux decrypts secrets/CLUSTER with SOPS

core:
  survive: region                             # needs voters in three regions
  home: eu                                    # preferred region of the leaders
  bootstrap: core-eu-1-0                      # creates the cluster, once
  # shards: 1                                 # at the start; placements adds more later
  # storage_class: fast                       # needed if a cluster has no default; a cluster can set it too
  # memory: 2GiB

edge:
  per_pod: 20000                              # connections for one edge
  drain: 20s
  api: true                                   # the server API, for back ends in the cluster
  # origins: ["https://www.example.com"]      # web pages that may connect
  # issuer: https://id.example.com            # the claims iss and aud of tokens
  # audience: [chat]
  # service: NodePort                         # without a load balancer; see also node_port
  # config: {limits: {per_user: 10}}          # any other key of the process
  keys:                                       # they verify clients' tokens; bootstrap fills in this one. Or use jwks instead
    - algorithm: EdDSA
      pem: |
        -----BEGIN PUBLIC KEY-----
        replace this by tokens.pub.pem
        -----END PUBLIC KEY-----

federation:                                   # admin API and console
  replicas: 1
  # jwks: https://id.example.com/keys         # the keys that verify operators' tokens; or keys, as above

predictor:
  mode: forecast-only                         # publish: edges are added before the load arrives
  autoscaler: none                            # edges scale by CPU; keda or adapter: also by connections and forecast
  # prometheus: http://prometheus.monitoring:9090

# backup:                                     # without it, nothing has a copy outside the core nodes
#   cluster: eu-1                             # the cluster that takes the backups
#   every: 24h                                # full backups
#   settings_every: 1h                        # bans, policies, word lists and the audit log
#   storage: 50GiB                            # a volume for the newest 7; or bucket: s3://BUCKET/PREFIX/
#   encrypt_to: []                            # age public keys

# options: {service_monitor: true}            # for the Prometheus operator

regions:                                      # UDP (quic:, https:) has a load balancer of its own, so it needs its own name
  - name: eu
    endpoints: ["wss://eu.example.com/v1/ws", "quic://quic-eu.example.com:443"]
    clusters:
      - name: eu-1
        context: eu-1
        core: ["core-eu.example.com:7000"]    # the load balancer of each core node
        # peers: [203.0.113.0/28]             # addresses from which this cluster calls the others
        voters: 1                             # core nodes; learners are those without a vote
        min: 2                                # edges
        max: 20
  - name: us
    endpoints: ["wss://us.example.com/v1/ws", "quic://quic-us.example.com:443"]
    clusters:
      - name: us-1
        context: us-1
        core: ["core-us.example.com:7000"]
        voters: 1
        min: 2
        max: 20
  - name: ap
    endpoints: ["wss://ap.example.com/v1/ws", "quic://quic-ap.example.com:443"]
    clusters:
      - name: ap-1
        context: ap-1
        core: ["core-ap.example.com:7000"]
        voters: 1
        min: 2
        max: 20

waves:                                        # each waits until the previous one has been healthy for its soak
  - {regions: [eu], soak: 10m, gate: {errors: 0.5, latency: 500ms, canary: true}}
  - {regions: [us], soak: 30m, gate: {errors: 0.5, latency: 500ms, canary: true}}
  - {regions: [ap], gate: {errors: 0.5, latency: 500ms, canary: true}}
