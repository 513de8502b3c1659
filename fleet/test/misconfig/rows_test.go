package misconfig

import (
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// A sign is what reveals a wrong value.
type sign string

const (
	validation  sign = "validation refuses it before the rollout"
	notReady    sign = "a part does not become ready, or its containers restart"
	cannotFetch sign = "Flux cannot fetch"
	canary      sign = "the canary"
	backEnds    sign = "the wave waits in vain for a back end to use its new route"
	symptom     sign = "a symptom"
	listed      sign = "a listed problem"
	harmless    sign = "it cannot harm the service"
	indirect    sign = "that of the keys or objects that it sets"
	// unseen is for harm that the cluster cannot tell from what the operator wants. Only a review of the change finds it.
	unseen sign = "nothing"
)

// A row says what reveals a value that is well-formed, but wrong. Validation refuses malformed values of all keys.
// A key that can be wrong in several ways has several rows.
type row struct {
	keys string // see expand and sameKeys
	by   sign
	why  string

	// For a symptom or a listed problem:
	kind   problem.Kind
	proofs []string      // the names of mistakes, or FILE:TEST
	after  time.Duration // about how long it takes to appear, if that is over a minute
}

// Tests that several rows cite.
const (
	refusedPeople = "edge-node/people_linux_test.go:TestRefusedPeopleAreCounted"
	// watchRules proves the rule that turns a metric into the problem, but not that the setting moves the metric.
	watchRules = "protocol/cluster/problem/watch/rules_test.go:TestEachRuleFiresAndStaysQuiet"
	wholeYear  = "fleet/test/serve/year_linux_test.go:TestYear"
)

var rows = []row{
	// Users and back ends.
	{
		keys: `edge.{keys.algorithm,keys.id,keys.pem,jwks,jwks_allow,issuer,audience}
			edge.config.auth.{issuer,audience,client_ids,prefix,keys,jwks_file,jwks_url,jwks_allow,leeway,allow_no_expiry}
			edge.config.limits.auth_timeout`,
		by: symptom, kind: problem.UsersCannotGetIn,
		proofs: []string{"token key replaced", "wrong jwks URL", "wrong issuer", "wrong audience", "back end locked out", refusedPeople},
		why:    "one refused back end is enough",
	},
	{
		keys: "edge.origins edge.config.listen.{origins,require_origin}",
		by:   symptom, kind: problem.UsersCannotGetIn, proofs: []string{"wrong origins"},
	},
	{
		keys: "secrets.public_issuer edge.config.listen.{cert,key}",
		by:   symptom, kind: problem.UsersCannotGetIn, proofs: []string{refusedPeople},
		why: "clients distrust the certificate, and so does the canary",
	},
	{
		keys: "edge.config.limits.{per_address,per_user,rooms} edge.config.tails.join_timeout",
		by:   symptom, kind: problem.UsersCannotGetIn, proofs: []string{"too few rooms"},
	},
	{
		keys: "edge.config.limits.{outstanding,service_rate,service_burst,publish_timeout} edge.config.hold",
		by:   symptom, kind: problem.PublishesRefused, proofs: []string{refusedPeople},
		why: "a rate limit counts only if hardly anybody gets past it",
	},
	{
		keys: "edge.config.limits.max_connections edge.per_pod regions.clusters.max",
		by:   listed, kind: problem.EdgesAtMaximum, proofs: []string{"too few connections"},
		why: "only once the load reaches the limit",
	},
	{
		keys: "edge.{cpu,memory} edge.config.{memory_budget,cpu_budget,compress} edge.config.tails.{workers,readers,total_tail_bytes} regions.clusters.min",
		by:   listed, kind: problem.EdgeOverloaded, proofs: []string{watchRules},
		why: "only under load",
	},
	{
		keys: "edge.config.{write_stall,limits.outbox}",
		by:   listed, kind: problem.SlowConsumers, proofs: []string{watchRules}, after: 90 * time.Second,
	},
	{
		keys: "edge.config.proxy.trusted",
		by:   listed, kind: problem.ProxyNotTrusted, proofs: []string{wholeYear},
	},
	{
		keys: `regions.endpoints edge.{tls,service,node_port} edge.config.{advertise,proxy.protocol} edge.config.listen.{http,https,tcp,tcps,quic}
			services.{type,class,ip,annotations,sources,labels,ip_family_policy,external_traffic_policy,app_protocol} options.{istio,istio_mode}`,
		by: canary, why: "clients do not reach the edges, so no edge can count them",
	},
	{
		keys: "controller.canary_keys.{algorithm,id,pem} controller.ca_secret",
		by:   canary, why: "it cannot connect; users are not affected",
	},
	{
		keys: "edge.config.limits.{frame_rate,frame_burst}",
		by:   canary, why: "its acknowledgements come late",
	},
	{
		keys: "edge.api edge.config.listen.{api,api_plain} services.{type,sources}",
		by:   backEnds, why: "no edge can count a back end that does not reach it",
	},
	{
		keys: "edge.{origins,keys.pem,admission.address,admission.connect} edge.config.auth.{allow_no_expiry,leeway,jwks_refresh,jwks_max_age}",
		by:   unseen, why: "a value that admits too many is an operator's decision; edges-differ shows it only while regions differ for 12 hours",
	},
	{
		keys: "edge.config.limits.{read_rate,read_burst,reads,track_cache} edge.config.tails.{tail_bytes,tail_messages,behind,linger}",
		by:   harmless, why: "clients retry a page, or fill a gap from the history; live chat goes on",
	},
	{
		keys: `edge.{drain,before_drain} edge.config.{drain,lease,core_age,rebalance} edge.config.limits.{heartbeat,heartbeat_timeout,expiry_grace}
			edge.config.heartbeat.{fixed,floor,cap,networks}`,
		by: harmless, why: "at worst clients reconnect and resume, which gate.reconnects limits",
	},

	// Moderation.
	{
		keys: "edge.filter_keys edge.config.filter.keys",
		by:   listed, kind: problem.FilterRefused, proofs: []string{"filter keys replaced", "filter keys removed"},
	},
	{
		keys: "edge.config.filter.hook.{address,secret,tls,deadline,in_flight} edge.config.outbound.{proxy,no_proxy,proxy_resolves,ca}",
		by:   listed, kind: problem.HookNotAnswering, proofs: []string{"wrong hook address"},
		why: "outbound also affects the key set and the admission check",
	},
	{
		keys: "edge.config.filter.hook.address edge.admission.address",
		by:   listed, kind: problem.PolicyNotEnforced, proofs: []string{"hook removed"},
	},
	{
		keys: "edge.admission.{address,secret,connect} edge.config.admission.{address,secret,connect,deadline,in_flight}",
		by:   listed, kind: problem.AdmissionNotAnswering, proofs: []string{"wrong admission address"},
	},
	{keys: "edge.config.filter.dir", by: harmless, why: "it only has copies of the lists that core has"},

	// Webhooks and staff.
	{
		keys: "federation.replicas",
		by:   listed, kind: problem.ProcessesMissing, proofs: []string{"no federation process"},
		why: "in the last wave: until then, other regions deliver",
	},
	{
		keys: "federation.webhooks federation.config.webhooks.{secret,private,loopback}",
		by:   listed, kind: problem.WebhookBehind, proofs: []string{"webhooks switched off", "receiver's network refused"},
		why: "once a changed process has to deliver, which may be in the last wave",
	},
	{
		keys: "federation.config.webhooks.secret federation.config.outbound.{proxy,no_proxy,proxy_resolves,ca}",
		by:   listed, kind: problem.WebhookBehind, proofs: []string{watchRules}, after: 10 * time.Minute,
		why: "it looks like an outage of the receiver, and core keeps the events",
	},
	{
		keys: "federation.{jwks,jwks_allow} federation.config.auth.{jwks_url,jwks_allow} federation.config.oidc.{issuer,ca}",
		by:   listed, kind: problem.StaffCannotSignIn, proofs: []string{"wrong jwks URL for staff", "wrong identity provider"},
	},
	{
		keys: `federation.{keys.algorithm,keys.id,keys.pem,issuer,audience}
			federation.config.auth.{issuer,audience,client_ids,prefix,keys,jwks_file,jwks_refresh,jwks_max_age}
			federation.config.oidc.{client_id,client_secret_file,scopes,groups_claim,user_claim,session,trusted_audiences}
			federation.config.oidc.roles.{viewer,moderator,operator,admin} federation.config.{cert,key,behind_proxy,proxy.trusted,proxy.protocol}`,
		by: unseen, why: "staff are refused with the reason when they next sign in; chat, moderators in rooms, commands and rollbacks do not use the admin API",
	},
	{keys: "federation.config.{predictors,cluster,waves}", by: harmless, why: "they decide only what the console and the list show"},

	// Core.
	{
		keys: "regions.clusters.{core,domain,peers} core.config.{dial,join,displace}",
		by:   listed, kind: problem.ReplicaMissing, proofs: []string{"fleet/dev/problems_test.go:TestStatusTellsBadLinkFromDeadNode", wholeYear},
	},
	{
		keys: "core.{cpu,storage_class} regions.clusters.storage_class core.config.{heartbeat,storage.cache}",
		by:   symptom, kind: problem.AcknowledgementsSlow,
		proofs: []string{"protocol/cluster/experience/experience_test.go:TestQuietEdgeNoticesThatEveryMessageIsSlow"},
	},
	{keys: "core.memory core.config.memory_budget", by: listed, kind: problem.MemoryNearlyFull, proofs: []string{watchRules}},
	{
		keys: "core.storage core.config.storage.{ballast,log_bytes,snapshot_entries}",
		by:   listed, kind: problem.DiskNearlyFull, proofs: []string{watchRules}, after: 90 * time.Second,
	},
	{
		keys: "core.{home,survive} placements.{name,home,survive,regions,voters,learners,shards}",
		by:   listed, kind: problem.PlacementBlocked, proofs: []string{watchRules}, after: 90 * time.Second,
		why: "validation refuses those that the fleet's nodes cannot meet",
	},
	{keys: "core.shards", by: harmless, why: "it applies only to a new cluster"},
	{keys: "core.config.{drain,level_after}", by: harmless, why: "at worst a restart costs an election, or new formats come later"},

	// Backups. Flux does not wait for them, and the next one may be hours away.
	{
		keys: `backup.{storage,claim,url_secret,bucket,endpoint,region,keys_secret,service_account_annotations,env,secret_env,secrets,node_selector}
			core.config.backup.{max_age,settings_max_age}`,
		by: listed, kind: problem.BackupTooOld, proofs: []string{watchRules, "fleet/dev/problems_test.go:TestStatusShowsProblemsOfAnEmbeddingProcess"},
		after: 2 * time.Hour, why: "twice backup.settings_every, or else twice backup.every",
	},
	{
		keys: "backup.{cluster,every,settings_every,keep,encrypt_to}",
		by:   unseen, why: "fewer backups are an operator's decision, and only a restore shows that nobody has the key",
	},

	// The predictor. Without it, edges still scale by CPU.
	{
		keys: `predictor.prometheus predictor.config.{tick,step}
			predictor.config.demand.{prometheus,query,edges,dns,token_file,user,password_file,tenant,ca_file,server_name,timeout}`,
		by: listed, kind: problem.PredictorBlind, proofs: []string{watchRules}, after: 5 * time.Minute,
	},
	{
		keys: "predictor.config.{demand.complete,cpu.query}",
		by:   listed, kind: problem.PredictorPartialLoad, proofs: []string{watchRules}, after: 5 * time.Minute,
	},
	{
		keys: "predictor.config.scale.hpa",
		by:   listed, kind: problem.PredictorCannotScale, proofs: []string{watchRules}, after: 90 * time.Second,
		why: "when it next has to add edges",
	},
	{
		keys: "predictor.max predictor.config.plan.max",
		by:   listed, kind: problem.PredictorLoadCut, proofs: []string{watchRules}, after: 90 * time.Second,
	},
	{
		keys: "predictor.config.{state,state_every,state_config_map}",
		by:   listed, kind: problem.PredictorHistoryNotSaved, proofs: []string{"predictor cannot save"}, after: 5 * time.Minute,
		why: "at the next state_every",
	},
	{keys: "predictor.config.events_url", by: listed, kind: problem.PredictorEventsOld, proofs: []string{watchRules}, after: 90 * time.Second},
	{
		keys: `predictor.{mode,autoscaler,lead} regions.clusters.autoscaler options.exact_scaling
			predictor.events.{name,start,end,timezone,size,region,repeat,every,days,until,except}
			predictor.config.{mode,timezone,horizon,history,seed,events,events_share,failover,forecast.method,forecast.ignore_shows,cpu.per_pod}
			predictor.config.plan.{lead,quantile,per_pod,short,drain,ready,overloaded} predictor.config.ageing.{fresh,fade}
			predictor.config.keda.{listen,cert,key,client_ca} predictor.config.adapter.{listen,cert,key,kubeconfig,open}
			predictor.config.lease.{name,namespace,identity,kubeconfig,duration}`,
		by: listed, kind: problem.EdgeOverloaded, proofs: []string{watchRules},
		why: "a bad plan does no harm until the next peak, when edges come late",
	},
	{keys: "predictor.config.deletion_cost.{pods,port,every,writes}", by: harmless, why: "a fuller edge is removed, and its clients resume"},

	// Kubernetes and Git.
	{
		keys: `name namespace version.{image,digest} flux.{pull,timeout,existing,namespace,service_account}
			secrets.{decryption,certificates,issuer,issuer_kind} options.service_monitor
			PROCESS.{secrets,secret_env,node_selector} PROCESS.tolerations.{key,operator,value,effect,tolerationSeconds}
			{edge,federation}.config.core edge.config.anonymous federation.config.listen core.config.storage.write_timeout`,
		by: notReady, why: "an object is refused, or a pod is not scheduled, does not start, exits, or does not reach core",
	},
	{keys: "git.{url,branch,secret,signers} flux.registry", by: cannotFetch, why: "the GitRepository fails, or its controller does not start"},
	{
		keys: `regions.name regions.clusters.{name,context,voters,learners} core.bootstrap waves.regions
			{core,edge,federation,predictor}.config.region {core,edge,federation}.config.tls {edge,federation}.config.name edge.config.unlisted PROCESS.config.ops.listen
			core.config.{node,data,listen,advertise,level_hold,learner,bootstrap,bootstrap_node,shards,survive,home}`,
		by: validation, why: "they are checked against each other and the running fleet, or only the fleet may set them",
	},
	{
		keys: "PROCESS.{config,env,secret_env} patches.patch patches.target.{kind,name,group,version,labelSelector} objects",
		by:   indirect, why: "validation refuses unknown keys and patches without a match; the gate watches the result, whatever has caused it",
	},
	{
		keys: `version.{tag,attempt} git.{interval,source_branch,author.name,author.email} flux.{provider,images,policy,webhook,alerts,alert_key}
			controller.{cluster,git_secret,manage_nodes,skip_image_check,env,node_selector}`,
		by: harmless, why: "they decide whether and when rollouts happen, and what runs goes on running",
	},
	{
		keys: "waves.soak waves.gate.{errors,latency,reconnects,canary,allow_lockout}",
		by:   harmless, why: "they change no process, only how the gate judges",
	},
	{
		keys: `tracing.{share,rate,names,collector,protocol} edge.config.tracing.{share,rate,names} edge.config.differs_in
			PROCESS.config.{ops.exemplars,log.level,log.format}`,
		by: harmless, why: "traces and log lines are dropped when their reader fails, and never delay a message",
	},
}
