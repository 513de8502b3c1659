package change

import "strings"

// A rule says what happens when the value of a key in the fleet file changes.
type rule struct{ effect, remedy string }

// Phrases that several remedies and effects share.
const (
	newFleet       = "start a new fleet from a backup (barrage fleet restore)"
	replaceCluster = "keep it, or " + addAgain
	addAgain       = "remove the cluster in one rollout and add it again in the next" + lendVoters
	lendVoters     = "; give its voters to another cluster meanwhile, so that their number stays odd"
	ownClaim       = "create another claim, and set backup.claim instead of backup.storage"
	inWaves        = "applied wave by wave"
)

// rules has a rule for every key of a fleet file. Keys have no list indexes, as in regions.clusters.max.
// If a rule has no remedy, the change is allowed, and the plan prints its effect. If it has one, the change
// is refused: effect then says why, and remedy says what to do instead.
var rules = func() map[string]rule {
	all := map[string]rule{}

	// add gives a rule to each key in each section. Both lists are separated by spaces. For example, the sections
	// "core edge" and the key "cpu" stand for core.cpu and edge.cpu. The section "" is the top level of the file.
	add := func(r rule, sections, keys string) {
		for section := range strings.SplitSeq(sections, " ") {
			for key := range strings.FieldsSeq(keys) {
				all[strings.TrimPrefix(section+"."+key, ".")] = r
			}
		}
	}
	const cluster = "regions.clusters"

	// Changes that are refused, each as rule{reason, remedy}.
	add(rule{"every certificate has the name", "keep it, or " + newFleet}, "", "name")
	add(rule{"volumes cannot move to another namespace", "keep it, or " + newFleet}, "", "namespace")
	add(rule{"core keeps the value with which it was created", "keep that value, and list default under placements, where shards adds more and another core.survive takes effect"}, "core", "shards survive")
	add(rule{"a volume keeps its class", replaceCluster}, "core "+cluster, "storage_class")
	add(rule{"Flux would never see a rollout there", "change only this key, run barrage fleet render, and push that commit to the new place and then to the old one"}, "git", "url branch")
	add(rule{"that would delete or take over the cluster's Flux", "keep it, or remove the cluster, delete its folder and its Flux objects, and add it again" + lendVoters}, "flux "+cluster+".flux", "existing namespace")
	add(rule{"the cluster's folder and its nodes are known by this name", replaceCluster}, "regions "+cluster, "name")
	add(rule{"the other nodes would lose it before they learn the new address", "point the old name to the new place in DNS, or replace the node"}, cluster, "core domain")

	// Changes that are not applied by waves.
	add(rule{effect: "nodes join before others leave, and leave core before their pods stop"}, cluster, "voters learners")
	add(rule{effect: "leaders and replicas move while the pods run"}, "", "core.home placements")
	add(rule{effect: "the volumes grow while the pods run"}, "core backup", "storage")
	add(rule{effect: "only counts when no node has data"}, "core", "bootstrap")

	// Changes that affect only the command "barrage fleet".
	commandOnly := rule{effect: "only barrage fleet itself uses it"}
	add(commandOnly, "", "version.tag version.attempt waves "+cluster+".context")
	add(rule{effect: "the next commits have this author"}, "git.author", "name email")

	// Changes that are applied by waves.
	waves := rule{effect: inWaves}
	add(waves, "version", "image digest")
	add(waves, "git", "secret signers interval source_branch")
	add(waves, "flux", "service_account provider registry images policy pull webhook alerts alert_key timeout")
	add(waves, "secrets", "decryption certificates issuer issuer_kind public_issuer")
	add(waves, "core edge", "cpu memory")
	add(waves, "edge", "per_pod drain before_drain api admission.address admission.secret admission.connect")
	add(waves, "federation", "replicas webhooks")
	add(waves, "predictor", "mode prometheus autoscaler lead max events")
	add(waves, "tracing", "share rate names collector protocol")
	add(waves, "options", "service_monitor istio istio_mode exact_scaling")
	add(waves, "backup", "cluster every settings_every keep claim url_secret encrypt_to env secret_env secrets node_selector tolerations")
	add(waves, "backup", "bucket endpoint region keys_secret service_account_annotations")
	add(waves, "controller", "cluster git_secret ca_secret canary_keys manage_nodes skip_image_check env node_selector tolerations")
	add(waves, cluster, "peers min max autoscaler flux.service_account")
	for _, part := range []string{"core", "edge", "federation", "predictor"} {
		add(waves, part+" "+cluster+".processes."+part, "config env secret_env secrets node_selector tolerations")
	}

	// These keys exist both at the top level and in each cluster. The leading space adds the section "" to the list.
	add(rule{effect: waves.effect + "; the rules of the other keys also apply to the resulting objects"}, " "+cluster, "patches objects")

	// Changes that are applied by waves, and that clients may notice.
	add(rule{effect: waves.effect + "; tokens that no longer match are refused"}, "edge federation", "keys jwks jwks_allow issuer issuers audience")
	add(rule{effect: waves.effect + "; new edges refuse word lists that none of these keys has signed"}, "edge", "filter_keys")
	add(rule{effect: waves.effect + "; pages that are no longer listed cannot connect"}, "edge", "origins")
	add(rule{effect: waves.effect + "; clients may need another address"}, "", "edge.tls edge.service edge.node_port regions.endpoints services "+cluster+".services")
	return all
}()
