name: live
version:
  image: registry.example.com/barrage
  tag: 1.4.0
  digest: sha256:0f5a3b1c2d4e6f708192a3b4c5d6e7f80f5a3b1c2d4e6f708192a3b4c5d6e7f8
git:
  url: https://git.example.com/live/fleet.git
  signers: fleet-signers
core:
  home: eu
  bootstrap: core-eu-1-0
edge:
  per_pod: 20000
  keys:
    - algorithm: EdDSA
      pem: |
        -----BEGIN PUBLIC KEY-----
        MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=
        -----END PUBLIC KEY-----
regions:
  - name: eu
    endpoints: ["wss://eu.example.com/v1/ws"]
    clusters:
      - {name: eu-1, domain: eu-1.example.com, voters: 1, min: 3, max: 60}
  - name: us
    endpoints: ["wss://us.example.com/v1/ws"]
    clusters:
      - {name: us-1, domain: us-1.example.com, voters: 1}
  - name: ap
    endpoints: ["wss://ap.example.com/v1/ws"]
    clusters:
      - {name: ap-1, domain: ap-1.example.com, voters: 1}
waves:
  - {regions: [eu], soak: 10m, gate: {errors: 0.5, latency: 500ms, canary: true}}
  - {regions: [us], soak: 30m, gate: {errors: 0.5, latency: 500ms, canary: true}}
  - {regions: [ap]}
