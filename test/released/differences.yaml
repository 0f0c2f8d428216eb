# Every expected failure of a released program. README.md explains the suite.
#
# kind      break: two releases contradict each other. Restoring the default of the older one would break a program of the newer one.
#           accepted: the release gave a wrong result, which "corrects" describes.
#           addition: the released test enumerates the API or compares whole responses, so it sees a new RPC, field or format version.
#           race: the released test has a race condition, so it may also pass.
# guide     The beginning of the row of docs/upgrades.md that describes the change. A break must have one.
# change    The current behaviour.
# conflict  For a break: the behaviour of the newer release that prevents restoring the older default.
# option    For a break: the option that restores the older behaviour, or "None".
# failures  programs and test: the names that the suite prints.
#           output: text that the failure must contain.
#           hangs: the Go or TypeScript test or the conformance case never ends, so it runs separately with a short timeout.

# Contradictions between 0.3.0 and 0.4.0

- kind: break
  guide: A step's result cannot be stored
  change: If the result of a step is not JSON or too large, its call is parked. 0.3.0 failed the step.
  conflict: >-
    In 0.4.0, the call stayed open, and the execution continued after a fix. A failed call would run that program's
    error handlers and compensations.
  option: The function option rules="0.3".
  failures:
    - {programs: [0.3.0 sdk/e2e], test: TestLargeAndBadPayloads, output: "context deadline exceeded;"}
    - programs: &conformance
        - 0.3.0 jepsen/conformance/programs/go
        - 0.3.0 jepsen/conformance/programs/python
        - 0.3.0 jepsen/conformance/programs/typescript
      test: F24BadResult
      output: "cases_payload_test.go:30: wait for execution"
      hangs: true

- kind: break
  guide: The function returns while a child is open
  change: A function that returns waits for its open children, so they have their effects. 0.3.0 canceled them.
  conflict: A program of 0.4.0 can start a child and return. Canceling that child would lose its effects.
  option: The function option rules="0.3".
  failures:
    - {programs: &python [0.3.0 manual/python/test_manual.py], test: test_a_return_cancels_an_open_child, output: "AssertionError: the paid order was voided"}
    - {programs: &typescript [0.3.0 manual/typescript/manual.test.ts], test: a return cancels an open child, output: the paid order was voided}
    - {programs: &go [0.3.0 manual/go/functions], test: TestReturnCancelsAnOpenChild, output: the paid order was voided}

- kind: break
  guide: 'Python: the function returns a value'
  change: A Python result with a named time zone has the additional key pawl.types.
  conflict: A Python caller of 0.4.0 needs that key to restore the named time zone, instead of a fixed offset.
  option: The function option rules="0.3".
  failures:
    - {programs: *python, test: test_a_result_with_a_time_zone_has_only_its_own_fields, output: pawl.types}

- kind: break
  guide: A schedule or an event handler passes
  change: 'An untyped parameter receives VALUE instead of {"result": VALUE} from a trigger.'
  conflict: A function of 0.4.0 expects VALUE, both from a trigger and from a direct call.
  option: The function option rules="0.3". docs/upgrades.md lists its effect in each SDK.
  failures:
    - programs: *typescript
      test: a scheduled function receives an input with the key result as an object
      output: the input was unwrapped

- kind: break
  guide: 'Python: such a trigger starts'
  change: 'The only parameter of a Python function receives VALUE from a trigger with the input {"result": VALUE}.'
  conflict: A function of 0.4.0 expects VALUE, both from a trigger and from a direct call.
  option: The function option rules="0.3".
  failures:
    - {programs: *python, test: test_a_scheduled_function_keeps_the_default_of_its_parameter, output: the input replaced the default}

- kind: break
  guide: A step loses a race
  change: An equal call after a lost race has the idempotency key of the first call.
  conflict: A program of 0.4.0 can retry a payment after its timer has won a race. A new key would pay twice.
  option: The function option rules="0.3".
  failures:
    - {programs: *python, test: test_a_call_after_a_lost_race_is_new_work, output: the second reminder had the key of the first}

- kind: break
  guide: 'Go: stores `RemoteStep`'
  change: Go's RemoteStep is variadic, so it has a different function type.
  conflict: Programs of 0.4.0 pass step options to RemoteStep, and Go has no overloading.
  option: None. Ordinary calls still compile. Wrap RemoteStep in a function literal to get the old type.
  failures:
    - {programs: [0.3.0 manual/go/remotestep], test: compile, output: cannot use pawl.RemoteStep}

- kind: break
  guide: 'Go: has an `ExecutionError` literal'
  change: Go's ExecutionError has more fields, so an unkeyed literal does not compile.
  conflict: Programs of 0.4.0 read the fields Type, Message and Data.
  option: None. Name the fields in the literal.
  failures:
    - {programs: [0.3.0 manual/go/executionerror], test: compile, output: too few values in struct literal}

- kind: break
  guide: 'Go: the function fails'
  change: The failure reason of a Go function includes the type of the error.
  conflict: Programs of 0.4.0 match reasons that include the type, as the Go tests of that release do.
  option: The function option Rules("0.3").
  failures:
    - {programs: [0.3.0 sdk/e2e], test: TestFailureAndCancellationCompensate/plain, output: "FAILED: charge failed: Declined: no funds; want"}
    - {programs: [0.3.0 sdk/e2e], test: TestFailureAndCancellationCompensate/replayed, output: "FAILED: charge failed: Declined: no funds; want"}

- kind: break
  guide: Compares the failure reason
  change: The failure reason of a step, and of a Python or TypeScript function, includes the type of the error.
  conflict: Programs of 0.4.0 match reasons that include the type, as the TypeScript tests of that release do.
  option: None.
  failures:
    - {programs: [0.3.0 sdk/typescript/test/client.test.ts], test: operations on a function, output: "flaky failed: Terminal: broken"}

- kind: break
  guide: 'TypeScript: compares the abort reason'
  change: The abort signal of a TypeScript step that loses a race has a different message.
  conflict: A TypeScript test of 0.4.0 compares the abort reason with "the function no longer waits for the step".
  option: None.
  failures:
    - programs: [0.3.0 sdk/typescript/test/worker.test.ts]
      test: a step gets an abort signal when it loses a race, and at the drain timeout
      output: the function no longer waits for the step

- kind: break
  guide: Cleans up after a cancellation
  change: A second cancellation interrupts a function that has caught the first one. In 0.3.0, its clean-up continued.
  conflict: >-
    In 0.4.0, a function that has caught a cancellation can be canceled again. If Pawl ignored the second request,
    that function would keep waiting.
  option: None. Shield the clean-up to protect it from a second cancellation.
  failures:
    - {programs: *conformance, test: CaughtCancellation, output: signal go CANCELED}

- kind: break
  guide: Sets `retryCount` on a function
  change: >-
    A stalled function that uses up its retryCount is compensated, so a retry is refused.
    In 0.3.0, it failed without compensation, and a retry continued it.
  conflict: A program of 0.4.0 relies on its compensations to undo its steps after such a failure.
  option: None. Without a retryCount, the function stays stalled, and continues after a fix.
  failures:
    - {programs: *conformance, test: RetryAfterStall, output: have undone its steps}

- kind: break
  guide: Runs `check`
  change: The replay check also reports a call whose arguments have changed. 0.3.0 reported only stalls and new calls.
  conflict: A deployment check of 0.4.0 relies on that finding to detect a call that would get the result of other arguments.
  option: None.
  failures:
    - {programs: *conformance, test: F18Deployments, output: "cases_deployment_test.go:89: the check has found"}

- kind: break
  guide: Compares the whole output
  change: The output of a failed Python or TypeScript step has the additional field error.stack. Only an exact comparison breaks.
  conflict: Programs of 0.4.0 read error.stack, as a Python test of that release does.
  option: None.
  failures:
    - programs: &withStacks [0.3.0 jepsen/conformance/programs/python, 0.3.0 jepsen/conformance/programs/typescript]
      test: EachAfterError
      output: &stack '"message":"no funds","stack":'
    - {programs: *withStacks, test: F11ErrorClass, output: *stack}
    - {programs: *withStacks, test: F13UnobservedFailure, output: *stack}
    - {programs: *withStacks, test: OtherLanguage, output: *stack}
    - {programs: *withStacks, test: ParallelSaga, output: *stack}
    - {programs: *withStacks, test: RetryArchived, output: *stack}
    - {programs: *withStacks, test: RetryWithOpenBranch, output: *stack}

# Contradictions between 0.4.0 and 0.5.0

- kind: break
  guide: Relies on the first of several waits winning
  change: A wait on several names receives the oldest message, and asyncio.wait lists newer ones as pending.
  conflict: In 0.5.0, a checkout does not overtake older items, and a program can pop one task from done.
  option: The function option message_order="code".
  failures:
    - {programs: &order [0.4.0 manual/python/test_message_order.py], test: test_the_first_wait_of_a_select_wins, output: the revoked approval was paid}
    - {programs: *order, test: test_asyncio_wait_lists_every_finished_task, output: the revoked approval was paid}

- kind: break
  guide: Reruns a failed or terminated function
  change: A rerun from a successful call keeps the results of other batch items. 0.4.0 repeated them.
  conflict: A script of 0.5.0 reruns one item, and expects that the other items do not pay again.
  option: The rerun option all_later.
  failures:
    - programs: [0.4.0 manual/python/test_rerun_later_calls.py]
      test: test_a_rerun_repeats_the_later_items_of_a_batch
      output: the rerun charged [20100]

- kind: break
  guide: Has LLM tasks whose tools accept arguments outside their schema
  change: A tool call that does not match its schema fails the attempt. 0.4.0 passed it on.
  conflict: A workflow of 0.5.0 relies on the check to keep invalid arguments from its tools.
  option: The input validateToolArguments=false.
  failures:
    - {programs: [0.4.0 manual/python/test_tool_calls.py], test: "test_a_tool_gets_arguments_that_differ_from_its_schema[text-default]", output: set validateToolArguments to false}
    - {programs: [0.4.0 manual/python/test_tool_calls.py], test: "test_a_tool_gets_arguments_that_differ_from_its_schema[null-default]", output: set validateToolArguments to false}

- kind: break
  guide: Handles a model's call of an unknown tool
  change: The call of a tool that was not offered fails the attempt. 0.4.0 passed it on.
  conflict: A workflow of 0.5.0 can run tools by name, so the model could choose any task.
  option: The input validateToolNames=false.
  failures:
    - {programs: [0.4.0 manual/python/test_tool_calls.py], test: "test_an_unknown_tool_reaches_the_default_case[default]", output: set validateToolNames to false}

- kind: break
  guide: Uses the handle that CALL_MCP_TOOL gets
  change: CALL_MCP_TOOL waits for a slow Pawl tool. 0.4.0 returned its handle.
  conflict: A workflow of 0.5.0 uses the task's output as the tool's result.
  option: The input pawlReturnHandle=true.
  failures:
    - {programs: [0.4.0 manual/python/test_mcp_handle.py], test: "test_a_slow_tool_returns_its_handle[default]", output: the caller still waits}

- kind: break
  guide: Has a TypeScript MCP tool
  change: A TypeScript MCP tool rejects undeclared arguments. 0.4.0 dropped them.
  conflict: In 0.5.0, a misspelled argument starts nothing. Dropping it would run the tool with the default value.
  option: The tool option allowUndeclaredArguments.
  failures:
    - programs: [0.4.0 manual/typescript/tool-arguments.test.ts]
      test: a host adds an argument to the call of a tool
      output: has sessionId, which is not allowed

- kind: break
  guide: Has workers of different functions
  change: A program's own steps run only on workers of the calling function.
  conflict: In 0.5.0, two services can declare different steps with the same name.
  option: The step option shared.
  failures:
    - programs: &services [0.4.0 manual/python/test_services.py]
      test: test_another_service_runs_a_step_that_it_also_serves
      output: the other service did not run the step

- kind: break
  guide: Has only workers with a
  change: A worker with a domain does not change step options and triggers that were registered without one, unless only its domain has served them.
  conflict: In 0.5.0, a laptop with a domain cannot overwrite the declarations of production.
  option: Call register() in each deployment.
  failures:
    - {programs: *services, test: test_a_worker_with_a_domain_changes_the_options_of_a_step, output: the transfer was repeated}

- kind: break
  guide: Sends the header `Idempotency-Key`
  change: /call removes the quotes from a key.
  conflict: In 0.5.0, a client can repeat a call with either spelling. Separate keys would start a second execution.
  option: None.
  failures:
    - programs: [0.4.0 manual/python/test_quoted_keys.py]
      test: test_headers_with_and_without_quotes_are_different_keys
      output: both headers have one execution

- kind: break
  guide: Has a token policy
  change: The next model step reports the tokens that an agent's tool has used.
  conflict: A policy of 0.5.0 on both kinds of step would count these tokens twice.
  option: None. Apply the policy to the model step.
  failures:
    - programs: [0.4.0 manual/agents/test_token_policy.py]
      test: test_a_tool_step_reports_the_tokens_of_its_sub_agent
      output: the tool step reported no tokens

- kind: break
  guide: Starts a node with an empty
  change: A node exits if an empty PAWL_DATA or PAWL_CONFIG leaves it without a data directory.
  conflict: A deployment of 0.5.0 relies on this exit to detect an unset variable before the node accepts writes that it would lose.
  option: The flag --data="".
  failures:
    - programs: &process [0.4.0 manual/python/test_server_process.py]
      test: test_an_empty_data_variable_runs_a_node_in_memory
      output: the node did not start

- kind: break
  guide: Stops a node with SIGHUP
  change: A node ignores SIGHUP.
  conflict: A node of 0.5.0 survives a closed terminal, and a tool that sends SIGHUP after rotating logs.
  option: None. Send SIGTERM.
  failures:
    - {programs: *process, test: test_sighup_stops_a_node, output: the node ignored SIGHUP}

# Accepted differences

- kind: accepted
  guide: Restarts a strict function that registers a compensation
  change: After a restart, a strict keyed call is parked if a compensation that was registered after it, or before all effects, has run.
  corrects: The call joined work that the compensation had undone, so the execution completed without its payment.
  failures:
    - programs: &keyed [0.5.0 manual/python/test_keyed_children.py]
      test: test_a_restart_joins_a_child_before_an_unrelated_registration
      output: a compensation may have undone its work
    - programs: *keyed
      test: test_a_restart_joins_a_child_after_a_registration_that_precedes_all_effects
      output: a compensation may have undone its work

- kind: break
  guide: Restarts a function that calls a step
  change: A restart does not resume a keyed child whose failure the code has answered with another effect.
  conflict: The records do not distinguish a loop's next item from a fallback. A program of 0.6.0 with a fallback would pay twice.
  option: None. Retry the child before the restart.
  failures:
    - {programs: *keyed, test: "test_a_completed_payroll_pays_the_refused_employee[restart-False]", output: bob is still unpaid}
    - {programs: *keyed, test: "test_a_completed_payroll_pays_the_refused_employee[restart-True]", output: bob is still unpaid}
    - programs: *keyed
      test: test_a_restart_resumes_a_collected_failure_after_an_alert_in_its_item
      output: "FAILED: some are unpaid"

- kind: accepted
  change: The message of such a task returns to the inbox.
  corrects: The function stalled at its next wait for that name.
  failures:
    - {programs: [0.5.0 sdk/python/tests/test_arrival_order.py], test: test_canceling_a_task_that_has_its_message_stalls_instead_of_losing_it, output: no task or timer can continue the execution}

- kind: accepted
  guide: Has a worker whose only grant for a step is
  change: The pattern APPLICATION/*:* grants only the names of the caller's other patterns.
  corrects: The advised pattern let a restricted worker read and complete the tasks of other steps and applications.
  failures:
    - {programs: [0.5.0 manual/python/test_build_grants.py], test: test_the_pattern_for_builds_alone_grants_every_step_of_a_domain, output: also needs the pattern}

- kind: accepted
  guide: Expects `pawl doctor` to exit with 10 for a name clash
  change: A name clash of steps is advice.
  corrects: The health check of services that correctly share a step failed with exit code 10.
  failures:
    - {programs: [0.5.0 manual/python/test_step_clash.py], test: test_a_name_clash_changes_the_exit_code, output: the clash is not a warning}

- kind: accepted
  guide: Promotes a build with a name of a stopped
  change: A stopped program without a build keeps its names, as a connected one does.
  corrects: The promotion took the jobs, starts and triggers of a service that was restarting.
  failures:
    - {programs: &owners [0.5.0 manual/python/test_owners.py], test: test_a_build_takes_the_step_of_a_stopped_worker, output: other workers keep}

- kind: accepted
  guide: Has a saga that calls the steps of
  change: A new call from outside goes to the current build of the step's owner.
  corrects: It went to any build that the saga had used, even after a rollback or in another application.
  failures:
    - {programs: *owners, test: test_a_saga_keeps_the_build_of_its_first_remote_call, output: the second call ran on}

- kind: accepted
  guide: Replaces a field of a strict
  change: A strict function stalls if older data has a field that its code does not know, and lacks one that it declares.
  corrects: After a rename, the next round silently used the parameter's default.
  failures:
    - {programs: *owners, test: test_a_strict_round_replaces_an_optional_parameter, output: the round has stalled}
    - {programs: [0.5.0 manual/python/test_invalid_input.py], test: "test_a_schedule_sends_a_replaced_optional_field[default]", output: the scheduled run has stalled}

- kind: accepted
  guide: Adds a trigger from a worker with a
  change: A worker with a domain adds no trigger to a function from outside that domain.
  corrects: The trigger of a laptop started executions on the workers of production.
  failures:
    - {programs: *owners, test: test_a_worker_with_a_domain_adds_a_trigger, output: the trigger was skipped}

- kind: accepted
  guide: Uses `compensate --discard-earlier-rounds` after
  change: discard_earlier_rounds is refused if a restart or a rerun may have repeated a payment.
  corrects: It refunded a valid payment if the restarted code had not paid again.
  failures:
    - programs: [0.5.0 manual/python/test_compensate.py]
      test: test_discard_refunds_the_payment_that_a_restart_has_repeated
      output: cannot discard the earlier rounds

- kind: accepted
  guide: Has a step whose result cannot be stored
  change: A call whose result cannot be stored is parked until an operator resolves it.
  corrects: The step ran again without limit although its body had returned, and so repeated its effect.
  failures:
    - programs: &conformance04
        - 0.4.0 test/conformance/programs/go
        - 0.4.0 test/conformance/programs/python
        - 0.4.0 test/conformance/programs/typescript
      test: F24BadResult
      output: "cases_payload_test.go:36: wait for execution"
      hangs: true

- kind: accepted
  change: An inline step waits for a worker of its function. A worker of other functions no longer receives it.
  corrects: Another program with the same step name stalled the execution, although the execution's own code was correct.
  failures:
    - {programs: *conformance04, test: InlineBecomesOrdinary, output: "cases_inline_test.go:133: context deadline exceeded", hangs: true}

- kind: accepted
  change: The server records each registered compensation and each cancellation, so an execution has additional tasks.
  corrects: >-
    Only the worker knew the compensations, so a time limit skipped them and left the effects in place.
    A background call could absorb a cancellation.
  failures:
    - {programs: *conformance, test: BadArgument, output: &registration "got: compensation undo"}
    - {programs: *conformance, test: BugInFunction, output: *registration}
    - {programs: *conformance, test: CancelBranches, output: *registration}
    - {programs: *conformance, test: F29CancelWithChild, output: *registration}
    - {programs: *conformance, test: LosingChild, output: *registration}
    - {programs: [0.3.0 jepsen/conformance/programs/go], test: ParallelSaga, output: *registration}
    - {programs: *conformance, test: Saga, output: *registration}
    - {programs: *conformance, test: Terminate, output: *registration}
    - {programs: *conformance, test: CancelWhileStalled, output: "got: cancellation cancel"}
    - {programs: *conformance, test: F29CancelBeforeChild, output: "got: cancellation cancel"}

- kind: accepted
  change: A function stalls if its own result is too large or not JSON.
  corrects: The execution failed without compensation, although all its steps had taken effect.
  failures:
    - {programs: *conformance, test: BadFunctionResult, output: "cases_payload_test.go:53: the function has stalled"}

- kind: accepted
  change: A function that fails waits until its canceled children have ended.
  corrects: The parent's compensations or its retry could overtake a child that was still running.
  failures:
    - programs: [0.3.0 sdk/sdktest]
      test: TestAbandonedFunctionCompensatesAfterItsParentWasArchivedAndRetried
      output: test timed out
      hangs: true

- kind: accepted
  change: A TypeScript step accepts the call option key.
  corrects: The option was rejected, so a function could not repeat a step with its idempotency key.
  failures:
    - programs: [0.4.0 sdk/typescript/test/interaction.test.ts]
      test: invalid declarations and call options are refused with a fix
      output: Missing expected exception

- kind: accepted
  change: >-
    A starting worker retries for five seconds if a 404 does not identify a Pawl node. An old node still stops it,
    but the proxy of this test sends only one 404.
  corrects: One 404 from a restarting proxy stopped the worker, with the false message that the server lacks a feature.
  failures:
    - programs: [0.4.0 sdk/typescript/test/features.test.ts, 0.6.0 sdk/typescript/test/features.test.ts]
      test: an older server refuses new features, and still serves programs that use none
      output: timed out after 20000ms
      hangs: true

- kind: accepted
  guide: Removes a field and adds an unrelated one
  change: A forward-only function stalls if a stored result has a removed field and lacks a new one.
  corrects: A renamed field got its default, so an order paid the wrong amount. Both changes look the same.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_deployment_removes_one_field_and_adds_another", output: STALLED}
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_one_deployment_removes_a_field_and_a_later_one_adds_another", output: STALLED}

- kind: accepted
  guide: Sends a new field to older code
  change: A step, a compensation or a function stalls if its worker would drop an argument that newer code has written.
  corrects: An old worker dropped a discount, so the order paid the full price. An unimportant field looks the same.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_compensation_drops_a_new_argument_after_a_rollback", output: STALLED}
    - programs: &optional [0.6.0 manual/python/test_optional_arguments.py]
      test: test_an_old_worker_drops_a_field_after_a_newer_one_has_stopped
      output: newer code has written the argument notice.channel
    - {programs: *optional, test: test_the_current_build_drops_an_argument_of_a_canary, output: newer code has written the argument coupon}

- kind: accepted
  guide: Lets a forward-only function time out
  change: A wait that keeps an unreadable signal stalls instead of failing its function.
  corrects: A shipped order was refunded, although its signal had arrived.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_wait_times_out_after_an_invalid_signal", output: STALLED}

- kind: accepted
  guide: Resolves a call with a result of another type
  change: The server refuses a result that the code would misread.
  corrects: The function continued with empty values, or stalled permanently.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_an_operator_supplies_a_result_of_another_type", output: does not fit the type}

- kind: accepted
  guide: Relies on a callback's timeout
  change: A callback's relative timeout stands still while a step with its handle fails.
  corrects: An outage expired the callback before its URL was sent, and the order was refunded.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_callback_times_out_while_its_sender_fails", output: the callback still waits}

- kind: accepted
  guide: Pauses all queues
  change: The relative timeout of an open wait does not expire until ten minutes after a pause of all queues.
  corrects: A signal's wait expired during the pause after a restore, so a shipped order was refunded.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_signal_times_out_after_a_short_pause_of_all_queues", output: wait is still open}

- kind: accepted
  guide: Relies on retries after a model's
  change: An overlong context or refused content parks the model call at once.
  corrects: The call was retried for a day, although the provider always refuses the same request.
  failures:
    - {programs: [0.6.0 manual/agents/test_agent_errors.py], test: test_a_retry_follows_an_overlong_context, output: waits for an operator}

- kind: accepted
  guide: Lets LangChain's `handle_validation_error`
  change: A validation error from a tool's body is a failed attempt, unless the tool declares it.
  corrects: The model saw an error that had followed a payment, and paid again. The manual said that such an error waits.
  failures:
    - {programs: [0.6.0 manual/agents/test_langchain_tools.py], test: "test_a_handler_gets_a_validation_error_from_the_body[undeclared]", output: ValidationError}

- kind: accepted
  guide: Runs an agent again after a timeout
  change: A new run stalls before it repeats a tool call whose outcome the previous run has not received.
  corrects: The repeat had a new idempotency key, so it paid twice.
  failures:
    - {programs: [0.6.0 manual/agents/test_agent_errors.py], test: test_a_new_run_repeats_an_open_tool_call, output: whose outcome is unknown}

- kind: accepted
  guide: Recovers from an outage of 23 to 24 hours
  change: The default retries of a step end 23 hours after its first dispatch.
  corrects: The last retries came after providers had forgotten the idempotency key, so they could pay twice.
  failures:
    - {programs: [0.6.0 manual/python/test_forward_edges.py], test: "test_a_step_recovers_from_an_outage[23.5]", output: the step is parked}

- kind: accepted
  guide: Retries or drains while another application's step
  change: A retry of a forward-only execution, and a drain, move the waiting retry of a remote step to its owner's current build.
  corrects: No command moved such a call, so a promoted fix never reached it, and it waited indefinitely once the old workers had stopped.
  failures:
    - {programs: [0.6.0 manual/python/test_services.py], test: "test_a_remote_step_recovers_on_its_build[retry]", output: the call has left its build}

# Contradictions between 0.5.0 and 0.6.0 in which the behaviour of 0.6.0 stays

- kind: break
  guide: Makes an input of a strict function invalid
  change: A strict function stalls if a deployment makes an older input invalid. 0.5.0 failed it.
  conflict: A program of 0.6.0 continues that execution after a rollback or a fix.
  option: None
  failures:
    - {programs: [0.5.0 manual/python/test_invalid_input.py], test: "test_an_input_from_before_the_deployment_fails", output: the older input has stalled}

- kind: break
  guide: Has a poll timeout, and steps that block
  change: A blocked worker receives no tasks, so a new task can miss its poll timeout.
  conflict: In 0.6.0, that task goes to another worker, and its poll timeout detects that there is none.
  option: None
  failures:
    - {programs: [0.5.0 manual/python/test_slow_steps.py], test: "test_a_task_that_is_scheduled_during_a_block_meets_its_poll_timeout[default]", output: poll timed out}

- kind: break
  guide: Runs `pawl doctor` while a timed-out step
  change: A worker that is blocked and holds a timed-out step is a warning.
  conflict: A health check of 0.6.0 detects a hung worker by that exit code.
  option: None
  failures:
    - {programs: [0.5.0 manual/python/test_slow_steps.py], test: "test_doctor_accepts_a_timed_out_step[loop]", output: has been blocked}

- kind: break
  guide: Sets `validateToolArguments` to false
  change: Without a check of arguments, the last attempt passes on the call of an unknown tool. 0.5.0 failed it.
  conflict: A workflow of 0.6.0 can handle unknown tools in its default case.
  option: The input validateToolNames=true.
  failures:
    - {programs: [0.5.0 manual/python/test_tool_calls.py], test: "test_an_invented_tool_does_not_reach_the_default_case[default]", output: DID NOT RAISE}

- kind: break
  guide: Expects `pawl build drain` to fail at once
  change: A drain waits for a worker of the current build. 0.5.0 refused it.
  conflict: A drain of 0.6.0 makes an autoscaler start that worker.
  option: The flag --worker-timeout 0.
  failures:
    - {programs: [0.5.0 manual/python/test_owners.py], test: "test_a_drain_without_a_worker_is_refused_at_once[default]", output: timed out after}

# Contradictions between 0.5.0 and 0.6.0 in which the behaviour of 0.5.0 is restored, because 0.6.0 broke working programs

- kind: break
  guide: Keeps calling a classic strict function
  change: An invalid input that was first stored after the deployment fails. 0.6.0 stalled.
  conflict: A caller of 0.5.0 handles that failure. The stall blocked the caller, and kept an entity's lock.
  option: None
  failures:
    - {programs: [0.6.0 manual/python/test_outdated_input.py], test: "test_a_call_after_the_deployment_waits_for_a_rollback", output: the input has not stalled}

- kind: break
  guide: Detects a hung worker with a poll timeout
  change: The poll timeout of a returned task pauses for up to an hour while its worker is blocked.
  conflict: A workflow of 0.5.0 completes after a long block, which looks the same as a hang.
  option: None
  failures:
    - {programs: [0.6.0 manual/python/test_unavailable_worker.py], test: "test_a_returned_task_times_out[hung]", output: the task still waits}

- kind: break
  guide: Expects `pawl doctor` to exit with 10 if timed-out
  change: A worker whose slots hold timed-out steps is advice.
  conflict: A health check of 0.5.0 passes while such a step finishes.
  option: None
  failures:
    - {programs: [0.6.0 manual/python/test_unavailable_worker.py], test: "test_doctor_warns_of_a_timed_out_step[thread]", output: the full worker is not a warning}

- kind: break
  guide: Expects TypeScript's `fn` to reject
  change: A classic function that is not strict ignores maskedFields with a warning.
  conflict: A program of 0.5.0 can have its own property with that name.
  option: The function option strict.
  failures:
    - {programs: [0.6.0 sdk/typescript/test/forward-only.test.ts], test: "declarations refuse the options of the other kind of function", output: Missing expected exception}

# Additions to the API

- kind: addition
  change: The SDKs read recordings with formatVersion 2, which these tests use as an example of a future version.
  failures:
    - {programs: [0.4.0 sdk/python/tests/test_recordings.py], test: test_invalid_files_and_options_are_refused, output: DID NOT RAISE}
    - {programs: [0.4.0 sdk/typescript/test/recording.test.ts], test: invalid recordings and options are refused, output: formatVersion is 2}

- kind: addition
  change: The API has new RPCs that name an execution.
  failures:
    - programs: &sdktest [0.3.0 sdk/sdktest, 0.4.0 sdk/sdktest]
      test: TestArchivedCallsCoverEveryRouteAndRPCThatNamesAnExecution
      output: has no call that matches TaskService/ResolveParked
    - programs: [0.5.0 sdk/sdktest]
      test: TestArchivedCallsCoverEveryRouteAndRPCThatNamesAnExecution
      output: has no call that matches ExecutionService/ResolveCompensations

- kind: addition
  change: The response to a repair has a plan, whose digest differs between executions.
  failures:
    - {programs: *sdktest, test: TestArchivedExecutionsAnswerLikeThoseInMemory/COMPLETED, output: '"digest"'}
    - {programs: *sdktest, test: TestArchivedExecutionsAnswerLikeThoseInMemory/FAILED, output: '"digest"'}
    - {programs: *sdktest, test: TestArchivedExecutionsAnswerLikeThoseInMemory/TERMINATED, output: '"digest"'}

- kind: addition
  change: A parked step also accepts the resolution NOT_HAPPENED.
  failures:
    - {programs: [0.6.0 sdk/python/tests/test_forward_only.py], test: "test_retry_skips_a_call_that_needs_resolve[action0-expected0]", output: not_happened}
    - {programs: [0.6.0 sdk/python/tests/test_forward_only.py], test: "test_retry_skips_a_call_that_needs_resolve[action1-expected1]", output: not_happened}
    - {programs: [0.6.0 sdk/python/tests/test_forward_only.py], test: "test_retry_skips_a_call_that_needs_resolve[action2-expected2]", output: not_happened}
    - {programs: [0.6.0 sdk/typescript/test/forward-only.test.ts], test: "retry skips a step without retries, and resolve decides it", output: not-happened}

# Races in released tests

- kind: race
  change: The server records the late result of a dropped step. The test sees it only if it arrives before the function ends.
  failures:
    - {programs: *conformance, test: LateLoser, output: 'got: step a {"arg":1} DROPPED {"result":1}'}

- kind: race
  change: The test expects a stall between a crash and the next attempt. On a busy machine, that attempt finishes the execution first.
  failures:
    - programs: [0.6.0 sdk/typescript/test/ai/tool-errors.test.ts]
      test: a tool whose attempts use tokens is parked after five retries, and a crash keeps its tokens
      output: has ended without a stalled call
