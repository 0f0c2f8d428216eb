package command

import "github.com/pawlhq/pawl/fsm/store"

// Version counts what entries mean. Nodes of different programs apply the same log while
// a cluster is upgraded, and an old log is applied anew by every later program, so an
// entry keeps the meaning it had: what has been changed holds from the entry on that
// raises the version of State, and that is proposed once every member, standbys included, knows it.
type Version uint16

// The versions, each with the first program that knows it.
const (
	Version1 Version = 1 + iota // commit 897863e, whose States do not name it
	Version2
	Version3  // executions leave State some time after their end
	Version4  // interventions are kept, HUMAN tasks are assigned, schedules count what they miss
	Version5  // large commands come in pieces; large executions leave State, and many leave sooner
	Version6  // the answers of an entry are kept in one row; results of scripts come in pieces
	Version7  // an execution with many records is not read while it leaves State
	Version8  // State lists the history that must exist; ids differ between clusters
	Version9  // access control and the audit log
	Version10 // durable functions, streams, short leases and idempotency keys of steps
	Version11 // policies, revisions, kept signals and compensations of JSON steps
	Version12 // tracing, the desired cluster size, and fixes for abandoned functions and reopened loops
	Version13 // compensations of functions on the server, stalls, and idempotency keys that survive a restore
	Version14 // the same rules for every start, fair limits across queues, and settings that belong to a function
	Version15 // checkpoints, request context, and triggers that are declared in code
	Version16 // requests, entities, callback URLs, delayed starts and options for calls
	Version17 // inline steps, rate limits by cost, MCP tools, and reruns with a given result
	Version18 // the same rules for every repair: placeholders, input defaults and unknown effects
	Version19 // corrected repairs of keyed children, selected compensations, and leases that return unstarted
	Version20 // poll timeouts of returned tasks, invalid inputs that are newer than their declaration, lanes for stalled retries, and shared stack traces

	// Newest is the version that this program raises a cluster to.
	Newest = Version20
)

// RaiseVersion lets what came with a version hold from here on. Programs that do not know
// the version stop at the entry.
type RaiseVersion struct {
	To   Version
	Seed uint64 // as in BeginTerm, for a cluster that is upgraded within a term
	// ValueSecret has ValueSecretSize random bytes if To is at least KeysSurviveRestores. State keeps the first one.
	ValueSecret []byte
}

func (c *RaiseVersion) fields(f *store.Codec) {
	VersionField(f, 1, &c.To)
	store.Num(f, 2, &c.Seed)
	f.Bytes(3, &c.ValueSecret)
}

func (c *RaiseVersion) validate() *Rejection {
	if c.To <= Version1 || c.To > Newest {
		return BadField("version", "must be 2 to ", Itoa(int64(Newest)))
	}
	return nil
}

// VersionField encodes or decodes a State version. It fails with ErrVersion for a version above Newest.
func VersionField(f *store.Codec, tag int, v *Version) {
	n := uint32(*v)
	if store.Num(f, tag, &n); n > uint32(Newest) {
		f.Fail(ErrVersion)
		return
	}
	if f.Reading() {
		*v = Version(n)
	}
}

// FinishedAreArchived is the State version from which finished executions are archived.
const FinishedAreArchived = Version3

// HumanTasksAreAssigned is the State version from which HUMAN tasks can be assigned and escalated, and time out
// with their last assignment.
const HumanTasksAreAssigned = Version4

// ChunkedCommands is the State version from which large commands can be sent in chunks.
const ChunkedCommands = Version5

// HistoryManifest is the State version from which State keeps a manifest of the history that must exist in the archive.
const HistoryManifest = Version8

// OneKeyRule is the State version from which every start follows the same rule for idempotency keys, whether the key
// belongs to an execution in State or in the archive.
const OneKeyRule = Version8

// PlainMessages is the version from which State stores the current wording of Pawl's own messages.
const PlainMessages = Version8

// AccessControl is the State version from which commands may carry an AccessStamp, and State stores accounts,
// tokens, roles, bindings, providers and the audit log.
const AccessControl = Version9

// DurableFunctions is the State version from which definitions may contain functions and declared steps.
const DurableFunctions = Version10

// Streams is the State version from which tasks may append chunks.
const Streams = Version10

// Policies is the State version from which policies can be registered.
const Policies = Version11

// RetryNow is the State version from which ResetCallbacks can select retries.
const RetryNow = Version11

// StepOptions is the State version from which the member "pawl" of a step has an effect. Earlier versions accept and
// ignore it, and their logs must replay in the same way, so the API refuses it before the command is proposed.
const StepOptions = Version11

// ClusterSizeIsStored is the first version that accepts SetClusterSize.
const ClusterSizeIsStored = Version12

// Tracing is the version from which executions can be sampled and produce OpenTelemetry spans.
const Tracing = Version12

// FunctionSagas is the State version from which the server supports protocol 2, and compensates a function that it stops.
const FunctionSagas = Version13

// FailedCompensationsAreKept is the State version from which State keeps the compensations that have failed or did not
// run.
const FailedCompensationsAreKept = Version13

// KeysSurviveRestores is the State version from which new steps get keys that derive from their WorkID.
const KeysSurviveRestores = Version13

// SharedArguments is the State version from which a call may have a Delta.
const SharedArguments = Version13

// EncryptedReferences is the State version from which reports may contain encrypted references.
const EncryptedReferences = Version14

// IdleKeysAreHashed is the State version from which erasure hashes idle keys, and the audit log has only hashes.
const IdleKeysAreHashed = Version14

// ProviderOptions adds the subject claim and the configured signing keys to providers.
const ProviderOptions = Version14

// Checkpoints is the State version from which tasks have checkpoints and progress timeouts.
const Checkpoints = Version15

// RequestContexts is the State version from which an execution can have a request context.
const RequestContexts = Version15

// StepDefaults is the State version from which workers can register the options that their steps declare.
const StepDefaults = Version15

// Triggers is the State version from which functions can declare triggers.
const Triggers = Version15

// Interaction is the State version of requests, entities, callback URLs, delayed starts and options for calls.
const Interaction = Version16

// InlineSteps is the State version from which a step may be inline.
const InlineSteps = Version17

// RateCosts is the State version from which the rate of a policy can have a cost.
const RateCosts = Version17

// RerunResults is the State version from which a rerun can supply the result of a call.
const RerunResults = Version17

// Tools is the State version from which definitions can be MCP tools.
const Tools = Version17

// FieldsAreDeclared is the State version from which workers declare the fields of inputs and entity states, and the
// state versions of entities affect the selection of builds.
const FieldsAreDeclared = Version19

// Builds is the State version from which executions can be pinned to builds.
const Builds = Version18

// DomainsOwnDeclarations is the State version from which a registration has the domain of its worker.
const DomainsOwnDeclarations = Version18

// Repairs is the State version from which calls record their branch, steps have keys, calls can be parked, and each
// repair has a plan.
const Repairs = Version18

// ForwardOnly is the State version from which a function can follow Rules06.
const ForwardOnly = Version19

// RecordedOwners is the State version from which State records the programs without a build, a new call from outside
// goes to the owner of its name, and a domain adds no trigger to the functions of others.
const RecordedOwners = Version19
