// Package fsm is the deterministic state machine of a node. It applies log entries, and returns results, events and
// leases.
//
// Only Apply changes State, on one goroutine. Nodes that apply the same entries have identical States. The package
// therefore has no clock, randomness, I/O, goroutines or locks, and iterates only in the order of its tables. An entry
// supplies the time and the free worker slots, and ids are derived from its index. The package does not know the
// leader, so the caller decides whether to act on the output of Apply.
//
// Readers use a View, which is State at one index, on any goroutine. A test checks that no View changes a table.
//
// Each section below lists the source files of a feature, its tables, and the entry points at which to start reading.
// TestStateMachineMapIsComplete compares these lists with the source. docs/internals/contributing.md has checklists for changes.
//
// # Entries and commands
//
// Each command has fields, a validation, an effect, and a row of properties in the command table. A rejected command
// changes nothing. Work that exceeds the budget of an entry continues from the agenda.
//
//	Files:        apply*.go entry.go command*.go validate.go payload.go reject.go request.go answerlist.go
//	              admission*.go agenda.go event.go border.go dryrun.go
//	Tables:       agenda answers requests requestAges uploads
//	Entry points: State.Apply commands Validate State.runAgenda DryRun
//
// # State and storage
//
// The packages store and table implement the tables, the undo log, the digest and the encoding. Packing and spilling
// are local to a node. A State version gates each change to the effect of an entry.
//
//	Files:        state.go table*.go open_task_index.go keys.go key_search.go data.go record_payloads.go pack.go snapshot.go version.go
//	              callback_table.go feature.go machine.go id.go seed.go verify*.go aliases.go heap.go number.go store/ table/ types/
//	Tables:       seeds
//	Entry points: tables.enter Load State.packBy State.since State.Verify
//
// # Cluster membership
//
//	Files:        member.go cluster_size.go term.go outage*.go
//	Tables:       members tokens
//	Entry points: AdmitMember BeginTerm RaiseIncarnation
//
// # Definitions and schemas
//
// The package def compiles a definition into a plan, and expr evaluates its expressions.
//
//	Files:        definition.go registry.go task_type*.go step_*.go schema*.go def/ expr/
//	Tables:       plans definitions taskTypes schemas questions
//	Entry points: PutDefinition PutTaskType PutSchema AnswerSchemaCheck
//
// # Starting and ending executions
//
//	Files:        execution.go links.go start.go start_delay.go start_input.go start_options.go start_rules.go
//	              idempotency*.go request_context.go end.go failure*.go
//	Tables:       executions keys sharedKeys deferredRuns
//	Entry points: StartExecution ResolveKeys State.end State.startFailure
//
// # Control flow
//
// A run advances one execution through its steps, forks, joins, loops and children.
//
//	Files:        flow.go make.go operators.go task.go fragment.go env.go decision.go dynamic*.go exclusive.go
//	              joinscript.go loop*.go child.go joined.go inline.go job.go act.go call.go prompt.go getworkflow.go
//	              startworkflow.go terminateworkflow.go updatebytask.go whole.go variables.go cache.go human.go
//	              assignment.go
//	Tables:       tasks fragments latest iterations bad held cache
//	Entry points: State.enter State.advance State.make State.execute
//
// # Dispatch, leases and timers
//
// An open task is in exactly one place: ready, delayed, leased, waiting or parked.
//
//	Files:        place.go dispatch_*.go lease*.go report.go update.go attempt.go checkpoint.go timer.go task_key.go
//	              work_id*.go worker_kind.go superseded.go demand.go
//	Tables:       queues ready leases due equalCalls keyGenerations
//	Entry points: State.enterPlace CompleteTask FailTask ExtendLeases State.arm
//
// # Operations and repairs
//
// Each operation describes a change. The lifecycle table lists the ordered rules that check and apply it, and requires
// a decision for every feature.
//
//	Files:        lifecycle*.go change*.go verbs.go retry.go child_*.go rerun.go restart.go upgrade.go
//	              migration.go skip.go jump.go callbacks.go bulk.go revive*.go recount.go refill.go follow.go
//	              preview.go intervention.go
//	Entry points: lifecycleTable State.applyChange State.revive PreviewChange
//
// # Analysis of effects
//
// Before a repair, the package internal/effects decides whether a function has left or undone an effect. It only reads,
// and answers yes, no or unknown. Each repair also has a plan, which lists the calls that it keeps and repeats.
//
//	Files:        effect_*.go repair_*.go internal/effects/
//	Entry points: State.historyOf planRepair
//
// # Durable functions
//
// A worker runs the code and reports its calls. Each call is a task, and a replay reads their results in journal order.
// Similar arguments share their storage in the table pages.
//
//	Files:        function*.go argument_*.go stall.go parked_*.go recording.go
//	Tables:       callOrder stalled parkedCalls
//	Entry points: RegisterFunction AdvanceFunction CancelExecution ResolveParked View.Calls View.Recording
//
// # Builds
//
// A function or a job stays on the build with which it began, and each build has its own queues and step options. A
// promotion changes only the work that has not begun. A build is drained when no execution or task depends on it.
//
//	Files:        build*.go
//	Tables:       applications builds buildCode owners buildWork
//	Entry points: RegisterBuild PromoteBuild State.selectBuild State.buildOfTask State.moveToBuild State.collectBuilds
//
// # Compensations
//
// When an attempt ends, one row stores the step of its compensation and the evaluated input, independently of the plan
// and the task. An unsuccessful execution stores its outcome, stops its flow, and turns the rows into tasks, newest
// first.
//
//	Files:        compensation*.go function_compensation.go
//	Tables:       compensations
//	Entry points: State.addCompensation State.takeCompensation CompensateExecution
//
// # Entities
//
// Each call of a method is an execution. It waits for the entity's lock, and commits the new state when it completes.
// A strict method commits its detached calls with that state, and defers a cancellation after an irreversible effect.
//
//	Files:        entity*.go
//	Tables:       entities entityTypes entityQueues entityLeases
//	Entry points: State.recordEntityState State.storeEntity State.mustFinish State.flushOutbox SetEntity View.Entity
//
// # Signals, requests and callbacks
//
// The inbox keeps messages and early signals until a task reads them. A request is an execution that delivers a message
// to a function and waits for the reply.
//
//	Files:        inbox.go signal_*.go blocked.go function_signal.go function_send.go function_receive.go
//	              function_request*.go function_callback.go function_arrival.go
//	Tables:       inbox waits pendingRequests
//	Entry points: Signal PushMessage State.reply State.finishRequest CompleteCallback
//
// # Limits and policies
//
// Limits apply to the dispatch of tasks and to the admission of executions. A background pass applies a changed policy
// to open work.
//
//	Files:        limit*.go rate*.go lane*.go breaker.go quota*.go start_admission.go start_deadlock.go start_loan.go
//	              start_policy.go start_revival.go policy*.go revision.go open_sweep.go
//	Tables:       limits policies scopes revisions parked fronts waitlistMembers subqueued movedSubqueues failFast
//	Entry points: PutPolicy HoldKey State.admit State.enterReady
//
// # Schedules and triggers
//
//	Files:        schedule*.go occurrence.go hold.go zone.go trigger*.go
//	Tables:       schedules awaits zones triggers
//	Entry points: PutSchedule PlanSchedule State.fireSchedule SetTriggers
//
// # Events, webhooks and listeners
//
// A published message is a numbered row, and the publisher does not wait for its handlers. An agenda item passes it to
// each handler of its event in turn. A handler runs all its actions once, in one step, with a savepoint for each. A
// condition that needs a script engine is stored as a row for the leader to evaluate, and only its handler waits.
//
//	Files:        publish.go deliver.go receiver.go handler.go handled.go action.go answer.go webhook.go hook.go
//	              listener.go outbox.go statechange.go integration.go
//	Tables:       published receivers handled hooks listeners outbox integrations
//	Entry points: PublishEvent State.deliverMore PutListener View.Notices
//
// # Streams and logs
//
// The chunks of an execution are stored in pages of about 16 KiB, which are spilled when idle. State counts the chunks
// of each current lease, so a repeated request adds nothing. A node buffers nothing for a reader: an event wakes the
// reader, which continues from its cursor in a View.
//
//	Files:        stream.go log.go
//	Tables:       pages chunkCounts logs
//	Entry points: AppendChunks View.Chunks AppendLogs
//
// # MCP tools
//
//	Files:        tool*.go
//	Entry points: State.registerTools View.Tools
//
// # Archiving and deletion
//
// A finished execution moves from State to the archive, and a command that needs it loads it again. Archiving, loading,
// spilling, purging and verification iterate over one declaration for each table that an execution owns.
//
//	Files:        owned*.go archive_*.go purge.go hide.go retention.go
//	Tables:       dormant retention manifest archiveChanges
//	Entry points: ownedTables State.archiveDue Keeper.Keep RecallExecution Shelf.Lay State.purge
//
// # Access control and audit
//
//	Files:        access_*.go audit_*.go access/
//	Tables:       accounts apiTokens roles bindings providers audit
//	Entry points: AccessStamp View.AccessRules IssueToken State.auditCommand
//
// # Secrets and masking
//
// A View returns the payloads of executions as MaskedJSON.
//
//	Files:        setting.go secret*.go mask.go
//	Tables:       secrets environment referenceKeys oldSecrets
//	Entry points: PutSecret View.Complete State.maskedFields View.masked
//
// # Views, search and explanations
//
//	Files:        view*.go info.go step.go shown.go size.go inspect*.go explain*.go reason.go index.go search*.go
//	              subject.go span.go walk.go tally.go query/ search/
//	Tables:       byTime byType byStatus byCorrelation byParent openTasks
//	Entry points: View.Execution View.Inspect View.Search View.Explain
//
// # Tracing
//
// Each new leader proposes its tracing settings. State decides the sampling, and derives the ids of spans.
//
//	Files:        tracing*.go
//	Entry points: SetTracing MarkSpansSent
package fsm
