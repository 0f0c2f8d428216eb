package command

// Feature is a group of commands, or of their fields, that one State version introduced. It is immutable.
type Feature struct {
	Since   Version
	refusal string
}

// RequiredFeature returns the newest feature that a command uses. The command must not be proposed before State has
// that version, because older nodes cannot read it. Optional fields that the sender omits for an older State, such as
// FailTask.RetryAfter, do not count.
func RequiredFeature(b Body) *Feature {
	if f := DeclarationOf(b).Feature; f != FeatureByFields {
		return f
	}
	return b.(FeatureSelector).feature()
}

// SelectedFeature is RequiredFeature for a command whose fields select the feature.
func SelectedFeature(c FeatureSelector) *Feature { return c.feature() }

// Unavailable returns the rejection of a command that uses the feature in an older State.
func (f *Feature) Unavailable() *Rejection { return Reject(Conflict, f.refusal) }

func (f *Feature) when(used bool) *Feature {
	if used {
		return f
	}
	return FeatureBase
}

// functionFeature returns the feature of a command that may have fields of FunctionSagas.
func functionFeature(hasSagaFields bool) *Feature {
	if hasSagaFields {
		return featureFunctionSagas
	}
	return FeatureFunctions
}

var (
	// FeatureBase is the feature of the commands that every State version accepts.
	FeatureBase     = &Feature{Since: Version1}
	FeatureByFields = &Feature{} // the command's feature method decides
	// FeatureArchive covers RecallExecution.
	FeatureArchive = &Feature{FinishedAreArchived, "archiving is unavailable until all nodes are upgraded"}
	// FeatureChunks covers Piece.
	FeatureChunks = &Feature{ChunkedCommands, "large requests are unavailable until all nodes are upgraded"}
	// FeatureManifest covers AcceptLoss.
	FeatureManifest = &Feature{HistoryManifest, "a loss of history can be accepted only after all nodes are upgraded"}
	// FeatureAccess covers the commands of access control and of the audit log.
	FeatureAccess = &Feature{AccessControl, "access control is unavailable until all nodes are upgraded"}
	// FeatureFunctions covers durable functions with protocol 1, and CancelExecution.
	FeatureFunctions = &Feature{DurableFunctions, "durable functions and cancellation are unavailable until all nodes are upgraded"}
	// FeatureStreams covers AppendChunks.
	FeatureStreams = &Feature{Streams, "streams are unavailable until all nodes are upgraded"}
	// FeaturePolicies covers policies, HoldKey, and the Change of a task type.
	FeaturePolicies = &Feature{Policies, "policies and revisions are unavailable until all nodes are upgraded"}
	// FeatureRetryNow covers ResetCallbacks.RetriesOnly.
	FeatureRetryNow = &Feature{RetryNow, "retry-now is unavailable until all nodes are upgraded; reset-callbacks ends all delays of an execution"}
	// FeatureResize covers SetClusterSize.
	FeatureResize = &Feature{ClusterSizeIsStored, "a cluster can be resized only after all of its nodes are upgraded"}
	// FeatureTracing covers SetTracing and MarkSpansSent.
	FeatureTracing = &Feature{Tracing, "tracing is unavailable until all nodes are upgraded"}
	// FeatureKeyErasure covers HashIdleKeys.
	FeatureKeyErasure = &Feature{IdleKeysAreHashed, "the keys of policies cannot be erased until all nodes are upgraded"}

	// FeatureProviderOptions covers the subject claim and the signing keys of an identity provider.
	FeatureProviderOptions = &Feature{ProviderOptions, "subject_claim, jwks and jwks_url are unavailable until all nodes are upgraded"}

	// FeatureCheckpoints covers CheckpointTask and the progress timeout of a task type.
	FeatureCheckpoints = &Feature{Checkpoints, "checkpoints and progress timeouts are unavailable until all nodes are upgraded"}
	// FeatureRequestContext covers StartExecution.Context.
	FeatureRequestContext = &Feature{RequestContexts, "request contexts are unavailable until all nodes are upgraded"}
	// FeatureStepDefaults covers SetStepDefaults.
	FeatureStepDefaults = &Feature{StepDefaults, "step options in code are unavailable until all nodes are upgraded"}
	// FeatureTriggers covers SetTriggers.
	FeatureTriggers = &Feature{Triggers, "triggers are unavailable until all nodes are upgraded"}

	// FeatureInteraction covers requests, entities, callbacks, delayed starts, signal keys and call options.
	FeatureInteraction = &Feature{Interaction, "requests, entities, callbacks, delays and call options are unavailable until all nodes are upgraded"}
	// FeatureTools covers the declaration, call and cancellation of MCP tools.
	FeatureTools = &Feature{Tools, "MCP tools are unavailable until all nodes are upgraded"}

	featureFunctionSagas = &Feature{FunctionSagas, "function protocol 2 and forced cancellation are unavailable until all nodes are upgraded"}

	featureSharedArguments = &Feature{SharedArguments, "shared arguments are unavailable until all nodes are upgraded"}

	featureRateCosts = &Feature{RateCosts, "rate limits by cost are unavailable until all nodes are upgraded"}

	featureScheduleHold = &Feature{Version2, "schedules cannot be paused all at once until all nodes are upgraded"}
	featureMembers      = &Feature{Version2, "members cannot be changed until all nodes are upgraded"}
	featureRetention    = &Feature{FinishedAreArchived, "executions stay in memory until all nodes run this version: upgrade the other nodes"}
	featureAssignment   = &Feature{HumanTasksAreAssigned, "tasks cannot be assigned until all nodes run this version: upgrade the other nodes"}
	featureKeyLookup    = &Feature{OneKeyRule, "archived idempotency keys cannot be resolved until all nodes are upgraded"}
	featureStepOptions  = &Feature{StepOptions, `the member "pawl" of a step is unavailable until all nodes are upgraded`}
	featureCompensate   = &Feature{FailedCompensationsAreKept, "compensate is unavailable until all nodes are upgraded"}
)

// FeatureEncryptedReferences covers reports that have a ReferenceKey.
var FeatureEncryptedReferences = &Feature{EncryptedReferences, "secrets in reports cannot be encrypted until all nodes are upgraded"}

// FeatureRerunResults covers RerunExecution.AsResult.
var FeatureRerunResults = &Feature{RerunResults, "a rerun with a result is unavailable until all nodes are upgraded"}

// FeatureBuilds covers the build commands, StartReplay and StartExecution.Build.
var FeatureBuilds = &Feature{Builds, "builds are unavailable until all nodes are upgraded"}

// FeatureRepairs covers repair plans, parked calls, step keys and strict functions.
var FeatureRepairs = &Feature{Repairs, "repair plans, parking, step keys and strict functions are unavailable until all nodes are upgraded"}

// FeatureCompensationSelection covers CompensateExecution.Run and Dismiss.
var FeatureCompensationSelection = &Feature{CompensationSelection, "single compensations can be run or dismissed only after all nodes are upgraded"}

var featureDispatchPause = &Feature{KeysSurviveRestores, "all queues can be paused at once only after all nodes are upgraded"}

var featureInlineSteps = &Feature{InlineSteps, "inline steps are unavailable until all nodes are upgraded"}

var featureDomainDeclarations = &Feature{DomainsOwnDeclarations, "a registration can have a domain only after all nodes are upgraded"}

// FeatureForwardOnly covers Rules06 and ResolveCall.
var FeatureForwardOnly = &Feature{ForwardOnly, "forward-only functions are unavailable until all nodes are upgraded"}

var featureRelease = &Feature{RecordedOwners, "names can be released only after all nodes are upgraded"}

var featurePrograms = &Feature{RecordedOwners, "the programs of workers are recorded only after all nodes are upgraded"}

// Namespaces is the State version from which namespaces can be created.
const Namespaces = Version19

// FeatureNamespaces covers the commands that manage namespaces.
var FeatureNamespaces = &Feature{Namespaces, "namespaces are unavailable until all nodes are upgraded"}

var featureBlockedWorkers = &Feature{ReturnsRestartPollTimeouts, "blocked workers are recorded only after all nodes are upgraded"}

var featureCancelOnce = &Feature{Version20, "once is unavailable until all nodes are upgraded"}

// featureFinalCancel covers CancelExecution.Final and Bulk.Final.
var featureFinalCancel = &Feature{CancellationsCanBeFinal, "final is unavailable until all nodes are upgraded"}

// FeatureKeepKeys covers HoldKey.KeepKeys.
var FeatureKeepKeys = &Feature{Version20, "keep_keys is unavailable until all nodes are upgraded"}
