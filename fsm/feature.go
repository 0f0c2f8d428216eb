package fsm

// Feature is a group of commands, or of their fields, that one State version introduced. It is immutable.
type Feature struct {
	Since   Version
	refusal string
}

// Interaction is the State version of requests, entities, callback URLs, delayed starts and options for calls.
const Interaction = Version16

var (
	featureBase     = &Feature{Since: Version1}
	featureByFields = &Feature{} // the command's feature method decides

	featureFunctionSagas = &Feature{FunctionSagas, "function protocol 2 and forced cancellation are unavailable until all nodes are upgraded"}

	featureProviderOptions = &Feature{providerOptions, "subject_claim, jwks and jwks_url are unavailable until all nodes are upgraded"}

	featureSharedArguments = &Feature{sharedArguments, "shared arguments are unavailable until all nodes are upgraded"}

	featureRateCosts = &Feature{RateCosts, "rate limits by cost are unavailable until all nodes are upgraded"}
	featureTools     = &Feature{Tools, "MCP tools are unavailable until all nodes are upgraded"}

	featureCheckpoints    = &Feature{Checkpoints, "checkpoints and progress timeouts are unavailable until all nodes are upgraded"}
	featureRequestContext = &Feature{RequestContexts, "request contexts are unavailable until all nodes are upgraded"}
	featureStepDefaults   = &Feature{StepDefaults, "step options in code are unavailable until all nodes are upgraded"}
	featureTriggers       = &Feature{Triggers, "triggers are unavailable until all nodes are upgraded"}

	featureInteraction = &Feature{Interaction, "requests, entities, callbacks, delays and call options are unavailable until all nodes are upgraded"}

	featureScheduleHold = &Feature{Version2, "schedules cannot be paused all at once until all nodes are upgraded"}
	featureMembers      = &Feature{Version2, "members cannot be changed until all nodes are upgraded"}
	featureArchive      = &Feature{finishedAreArchived, "archiving is unavailable until all nodes are upgraded"}
	featureRetention    = &Feature{finishedAreArchived, "executions stay in memory until all nodes run this version: upgrade the other nodes"}
	featureAssignment   = &Feature{humanTasksAreAssigned, "tasks cannot be assigned until all nodes run this version: upgrade the other nodes"}
	featureChunks       = &Feature{chunkedCommands, "large requests are unavailable until all nodes are upgraded"}
	featureManifest     = &Feature{historyManifest, "a loss of history can be accepted only after all nodes are upgraded"}
	featureKeyLookup    = &Feature{oneKeyRule, "archived idempotency keys cannot be resolved until all nodes are upgraded"}
	featureAccess       = &Feature{AccessControl, "access control is unavailable until all nodes are upgraded"}
	featureFunctions    = &Feature{DurableFunctions, "durable functions and cancellation are unavailable until all nodes are upgraded"}
	featureStreams      = &Feature{Streams, "streams are unavailable until all nodes are upgraded"}
	featurePolicies     = &Feature{Policies, "policies and revisions are unavailable until all nodes are upgraded"}
	featureKeyErasure   = &Feature{idleKeysAreHashed, "the keys of policies cannot be erased until all nodes are upgraded"}
	featureStepOptions  = &Feature{StepOptions, `the member "pawl" of a step is unavailable until all nodes are upgraded`}
	featureRetryNow     = &Feature{RetryNow, "retry-now is unavailable until all nodes are upgraded; reset-callbacks ends all delays of an execution"}
	featureCompensate   = &Feature{failedCompensationsAreKept, "compensate is unavailable until all nodes are upgraded"}
	featureResize       = &Feature{ClusterSizeIsStored, "a cluster can be resized only after all of its nodes are upgraded"}
	featureTracing      = &Feature{Tracing, "tracing is unavailable until all nodes are upgraded"}
)

// RequiredFeature returns the newest feature that a command uses. The command must not be proposed before State has
// that version, because older nodes cannot read it. Optional fields that the sender omits for an older State, such as
// FailTask.RetryAfter, do not count.
func RequiredFeature(b Body) *Feature {
	if f := declarationOf(b).feature; f != featureByFields {
		return f
	}
	return b.(featureSelector).feature()
}

// selectedFeature is RequiredFeature for a command whose fields select the feature.
func selectedFeature(c featureSelector) *Feature { return c.feature() }

// Unavailable returns the rejection of a command that uses the feature in an older State.
func (f *Feature) Unavailable() *Rejection { return reject(Conflict, f.refusal) }

func (f *Feature) when(used bool) *Feature {
	if used {
		return f
	}
	return featureBase
}
