# One cluster with every kind of pod.
name: live
namespace: fleet-MODE
version: {image: example.com/barrage, digest: "sha256:1111111111111111111111111111111111111111111111111111111111111111"}
git: {url: "https://git.example.com/fleet.git", branch: rendered, source_branch: main}
flux: {existing: true}
secrets: {certificates: auto}
options: {istio: true, istio_mode: MODE}
core: {survive: zone}
edge: {api: true, tls: false, jwks: "https://login.example.com/keys"}
predictor: {autoscaler: none}
backup: {cluster: one, storage: 1GiB}
controller: {cluster: one}
regions: [{name: eu, clusters: [{name: one, voters: 1, learners: 1}]}]
waves: [{regions: [eu]}]
