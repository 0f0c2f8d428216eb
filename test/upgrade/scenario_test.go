package upgrade

// scenario is a function that stays open during the upgrade. test/conformance/README.md defines the script language.
// FUNCTION, ENTITY, STEP and MODEL name the declarations of a deployment; MODEL is an inline step.
// serveStep selects the behaviour of a step by its argument.
type scenario struct {
	script        string
	before, after []string // the arguments of the steps that start before and after the upgrade, also in children
	outcome       string
}

// scenarios run on releases since 0.3.0. The released version receives a cancellation for each scenario whose name
// starts with "canceled".
var scenarios = map[string]scenario{
	"signal": {
		`["list", ["step",STEP,"a"], ["wait","resume",3600000], ["step",STEP,"b"]]`,
		[]string{"a"}, []string{"b"}, `COMPLETED {"result":["a","payload","b"]}`,
	},
	// The duration of the upgrade is unknown, so this function sleeps in a loop until a step fails.
	"timer": {
		`["do", ["step",STEP,"a"], ["try", ["repeat",1000, ["do", ["sleep",5000], ["step",STEP,["index"]]]]], ["wait","resume",0], ["step",STEP,"b"]]`,
		[]string{"a"}, []string{"b"}, `COMPLETED {"result":"b"}`,
	},
	"step": {
		`["list", ["step",STEP,"a"], ["step",STEP,"block"], ["wait","resume",0], ["step",STEP,"b"]]`,
		[]string{"a", "block"}, []string{"b"}, `COMPLETED {"result":["a","block","payload","b"]}`,
	},
	"saga": {
		`["do", ["step",STEP,"a"], ["compensate",STEP,"undo a"], ["step",STEP,"b"], ["compensate",STEP,"undo b"], ["wait","resume",0], ["step",STEP,"fail"]]`,
		[]string{"a", "b"}, []string{"fail", "undo b", "undo a"}, "FAILED",
	},
	"retried step": {
		`["list", ["step",STEP,"block and retry"], ["step",STEP,"b"]]`,
		[]string{"block and retry"}, []string{"block and retry", "b"}, `COMPLETED {"result":["block and retry","b"]}`,
	},
	"compensating": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block"], ["compensate",STEP,"undo c"], ["step",STEP,"fail"]]`,
		[]string{"fail", "undo c", "block"}, []string{"undo a"}, "FAILED",
	},
	"retried compensation": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block and retry"], ["compensate",STEP,"undo c"], ["step",STEP,"fail"]]`,
		[]string{"fail", "undo c", "block and retry"}, []string{"block and retry", "undo a"}, "FAILED",
	},
	// The cancellation has interrupted nothing yet, because the step is running.
	"canceled in a step": {
		`["do", ["compensate",STEP,"undo a"], ["step",STEP,"block"], ["compensate",STEP,"undo block"], ["step",STEP,"b"]]`,
		[]string{"block"}, []string{"undo block", "undo a"}, "TERMINATED",
	},
	"canceled and compensating": {
		`["do", ["compensate",STEP,"undo a"], ["compensate",STEP,"block"], ["compensate",STEP,"undo c"], ["wait","never",0]]`,
		[]string{"undo c", "block"}, []string{"undo a"}, "TERMINATED",
	},
	// The function has handled its cancellation, which must not interrupt it again.
	"canceled and caught": {
		`["do", ["compensate",STEP,"undo a"], ["try",["wait","never",0]], ["step",STEP,"block"], ["step",STEP,"b"]]`,
		[]string{"block"}, []string{"b"}, `COMPLETED {"result":"b"}`,
	},
}

// interactionScenarios run on releases since 0.4.0.
var interactionScenarios = map[string]scenario{
	// The entity has committed state, a running method with uncommitted changes, and a queued method.
	"entity": {
		`["do", ["method",ENTITY,"k",{}, ["append",["step",STEP,"a"]]],
			["method",ENTITY,"k",{"mode":"detach"}, ["do", ["append",["step",STEP,"b"]], ["append",["step",STEP,"block"]]]],
			["method",ENTITY,"k",{}, ["do", ["append",["step",STEP,"c"]], ["field","items"]]]]`,
		[]string{"a", "b", "block"}, []string{"c"}, `COMPLETED {"result":["a","b","block","c"]}`,
	},
	// The receiver has one unread request, and one that it has read but not answered.
	"request": {
		`["do", ["request",FUNCTION,"notify",{"to":"desk", "mode":"detach", "start":
				["receive","ask",0, ["do", ["step",STEP,["payload"]], ["step",STEP,"block"], ["reply", ["receive","notify",0, ["step",STEP,["payload"]]]]]]}, "b"],
			["request",FUNCTION,"ask",{"to":"desk"},"a"]]`,
		[]string{"a", "block"}, []string{"b"}, `COMPLETED {"result":"b"}`,
	},
	// The released version issues the URL, and the current version receives the POST.
	"callback": {
		`["list", ["callback",3600000, ["step",STEP,["handle"]]], ["step",STEP,"b"]]`,
		[]string{"publish"}, []string{"b"}, `COMPLETED {"result":[{"entityKey":"a","n":1},"b"]}`,
	},
	// This is an agent without an adapter: the model's response is the argument of the next step.
	"inline steps": {
		`["list", ["step",STEP,["list",["inline",MODEL,"first","a"]]], ["wait","resume",0], ["step",STEP,["list",["inline",MODEL,"second","b"]]]]`,
		[]string{"a", "[a]"}, []string{"b", "[b]"}, `COMPLETED {"result":["[a]","payload","[b]"]}`,
	},
}

// repairScenarios run on releases since 0.5.0. An operator repairs each of them after the upgrade; see repair.
var repairScenarios = map[string]scenario{
	// The first result of the second step is not JSON.
	"parked": {
		`["list", ["step",STEP,"a"], ["step",STEP,"unusable"], ["step",STEP,"b"]]`,
		[]string{"a", "unusable"}, []string{"unusable", "b"}, `COMPLETED {"result":["a","unusable","b"]}`,
	},
	// The second round spans the upgrade. The failure undoes only the third, and the operator undoes the others.
	"rounds": {
		`["do", ["step",STEP,"a"], ["compensate",STEP,"undo a"], ["continue",
			["do", ["step",STEP,"b"], ["compensate",STEP,"undo b"], ["wait","resume",0], ["continue",
				["do", ["step",STEP,"c"], ["compensate",STEP,"undo c"], ["step",STEP,"fail"]]]]]]`,
		[]string{"a", "b"}, []string{"c", "fail", "undo c", "undo b", "undo a"}, "FAILED",
	},
	// The second item fails once, and the released version archives the execution.
	"failed batch": {
		`["each",3,1, ["step",STEP,["list","item",["index"]]]]`,
		[]string{"[item 0]", "[item 1]"}, []string{"[item 1]", "[item 2]"}, `COMPLETED {"result":["[item 0]","[item 1]","[item 2]"]}`,
	},
}

// pinnedScenario starts on build 1 of a released SDK. Build 2 has the variant 1, and is promoted before the signal.
var pinnedScenario = scenario{
	`["list", ["step",STEP,["variant","a1","a2"]], ["wait","resume",0], ["step",STEP,["variant","b1","b2"]]]`,
	[]string{"a1"}, []string{"b1"}, `COMPLETED {"result":["a1","payload","b1"]}`,
}

// promotedScenario starts after that promotion.
var promotedScenario = scenario{pinnedScenario.script, nil, []string{"a2", "b2"}, `COMPLETED {"result":["a2","payload","b2"]}`}
