package pawl.conductor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static pawl.conductor.Cluster.METADATA;
import static pawl.conductor.Cluster.TASKS;
import static pawl.conductor.Cluster.WORKFLOWS;
import static pawl.conductor.Cluster.open;
import static pawl.conductor.Cluster.reached;
import static pawl.conductor.Cluster.register;
import static pawl.conductor.Cluster.serve;
import static pawl.conductor.Cluster.start;
import static pawl.conductor.Cluster.type;
import static pawl.conductor.Cluster.until;
import static pawl.conductor.Cluster.worker;
import static pawl.conductor.Cluster.workflow;

import com.netflix.conductor.common.metadata.tasks.Task;
import com.netflix.conductor.common.metadata.tasks.TaskResult;
import com.netflix.conductor.common.metadata.tasks.TaskType;
import com.netflix.conductor.common.metadata.workflow.WorkflowDef;
import com.netflix.conductor.common.metadata.workflow.WorkflowTask;
import com.netflix.conductor.common.run.Workflow;
import com.netflix.conductor.common.run.Workflow.WorkflowStatus;
import com.netflix.conductor.common.run.tasks.HumanTask;
import com.netflix.conductor.sdk.workflow.def.ConductorWorkflow;
import com.netflix.conductor.sdk.workflow.def.tasks.DoWhile;
import com.netflix.conductor.sdk.workflow.def.tasks.Dynamic;
import com.netflix.conductor.sdk.workflow.def.tasks.DynamicFork;
import com.netflix.conductor.sdk.workflow.def.tasks.ForkJoin;
import com.netflix.conductor.sdk.workflow.def.tasks.Http;
import com.netflix.conductor.sdk.workflow.def.tasks.JQ;
import com.netflix.conductor.sdk.workflow.def.tasks.Javascript;
import com.netflix.conductor.sdk.workflow.def.tasks.SetVariable;
import com.netflix.conductor.sdk.workflow.def.tasks.SimpleTask;
import com.netflix.conductor.sdk.workflow.def.tasks.SubWorkflow;
import com.netflix.conductor.sdk.workflow.def.tasks.Switch;
import com.netflix.conductor.sdk.workflow.def.tasks.Terminate;
import com.netflix.conductor.sdk.workflow.def.tasks.Wait;
import java.time.Duration;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.ZonedDateTime;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Tasks that the server does itself, as the SDK describes them. */
class FlowTest {
    @Test
    void aDynamicForkRunsWhatATaskHasMadeAndItsJoinCollectsIt() {
        String plan = type("plan", 60);
        String square = type("square", 60);
        Function<Task, Map<String, Object>> planned = task -> {
            int width = (Integer) task.getInputData().get("width");
            var tasks = IntStream.range(0, width).mapToObj(n -> new SimpleTask(square, "square_" + n).getWorkflowDefTasks().get(0)).toList();
            var inputs = IntStream.range(0, width).boxed().collect(Collectors.toMap(n -> "square_" + n, n -> Map.of("n", n)));
            return Map.of(DynamicFork.FORK_TASK_PARAM, tasks, DynamicFork.FORK_TASK_INPUT_PARAM, inputs);
        };
        Function<Task, Map<String, Object>> squared = task -> Map.of("n", (int) Math.pow((Integer) task.getInputData().get("n"), 2));
        try (var workers = serve(4, worker(plan, planned), worker(square, squared))) {
            String name = register(workflow("dynamic_fork").add(new DynamicFork("fork", new SimpleTask(plan, "plan").input("width", "${workflow.input.width}"))));
            Workflow done = reached(start(name, Map.of("width", 30)), WorkflowStatus.COMPLETED);
            assertEquals(30, done.getOutput().size());
            assertEquals(Map.of("n", 841), done.getOutput().get("square_29"));
        }
    }

    @Test
    void loopsRunByCountAndByCondition() {
        String name = register(workflow("loop")
                .add(new DoWhile("count", 3, new Javascript("step", "$.i * 10").input("i", "${count.output.iteration}")))
                .add(new DoWhile("search", "$.probe['result'] < 4", new Javascript("probe", "$.i").input("i", "${search.output.iteration}")))
                .output("count", "${count.output}").output("search", "${search.output.iteration}"));
        Workflow done = reached(start(name), WorkflowStatus.COMPLETED);
        Map<?, ?> count = (Map<?, ?>) done.getOutput().get("count");
        assertEquals(3, count.get("iteration"));
        assertEquals(Map.of("step", Map.of("result", 30)), count.get("3"));
        assertEquals(4, done.getOutput().get("search"));
    }

    @Test
    void aSubWorkflowGetsItsInputIsLinkedAndItsFailureGoesUp() {
        String child = register(workflow("child")
                .add(new Switch("which", "${workflow.input.which}").switchCase("good", new SetVariable("set").input("x", 1)).defaultCase(new Terminate("end", "not good")))
                .output("which", "${workflow.input.which}"));
        String parent = register(workflow("parent").add(new SubWorkflow("sub", child, 1).input("which", "${workflow.input.which}")).output("child", "${sub.output.which}"));
        Workflow done = reached(start(parent, Map.of("which", "good")), WorkflowStatus.COMPLETED);
        assertEquals(Map.of("child", "good"), done.getOutput());
        Workflow below = WORKFLOWS.getWorkflow(done.getTasks().get(0).getSubWorkflowId(), false);
        assertEquals(done.getWorkflowId(), below.getParentWorkflowId());
        assertEquals(done.getTasks().get(0).getTaskId(), below.getParentWorkflowTaskId());
        Workflow failed = reached(start(parent, Map.of("which", "bad")), WorkflowStatus.FAILED);
        assertTrue(failed.getReasonForIncompletion().contains("not good"), failed.getReasonForIncompletion());
    }

    @Test
    void waitsEndByDurationByTimeAndByWhomTheyWaitFor() {
        WorkflowDef def = workflow("waits").add(new Wait("nap", Duration.ofSeconds(1)),
                new Wait("utc", ZonedDateTime.now(ZoneId.of("UTC")).minusMinutes(2)),
                new Wait("berlin", ZonedDateTime.now(ZoneId.of("Europe/Berlin")).minusMinutes(2)),
                new Wait("offset", ZonedDateTime.now(ZoneOffset.UTC).minusMinutes(2))).build().toWorkflowDef();
        WorkflowTask person = new WorkflowTask();
        person.setName("person");
        person.setTaskReferenceName("person");
        person.setType(TaskType.HUMAN.name());
        person.setInputParameters(Map.of(HumanTask.DISPLAY_NAME_INPUT, "Sign here"));
        def.getTasks().add(person);
        METADATA.registerWorkflowDef(def);

        String id = start(def.getName());
        HumanTask human = new HumanTask(open(id, "person"));
        assertEquals("Sign here", human.getDisplayName());
        assertTrue(System.currentTimeMillis() - WORKFLOWS.getWorkflow(id, false).getStartTime() >= 1000);
        TASKS.updateTask(id, "person", TaskResult.Status.COMPLETED, Map.of("signed", true));
        assertEquals(Map.of("signed", true), reached(id, WorkflowStatus.COMPLETED).getOutput());
    }

    @Test
    void forksScriptsQueriesAndVariablesGiveWhatTheyShould() throws Exception {
        ConductorWorkflow<Map<String, Object>> described = workflow("mixed").add(
                new ForkJoin("fork", new com.netflix.conductor.sdk.workflow.def.tasks.Task<?>[] {new SetVariable("set").input("list", List.of(3, 1, 2))},
                        new com.netflix.conductor.sdk.workflow.def.tasks.Task<?>[] {new Javascript("sum", "$.a + $.b").input("a", 40).input("b", 2)}),
                new JQ("sort", ".list | sort").input("list", "${workflow.variables.list}"))
                .output("sorted", "${sort.output.result}").output("sum", "${sum.output.result}").build();
        // Nothing is registered: the definition goes with the start.
        Workflow done = described.executeDynamic(Map.of()).get(60, TimeUnit.SECONDS);
        assertEquals(WorkflowStatus.COMPLETED, done.getStatus());
        assertEquals(Map.of("sorted", List.of(1, 2, 3), "sum", 42), done.getOutput());
    }

    @Test
    void aTaskIsChosenByNameWhileTheWorkflowRuns() {
        String type = type("chosen", 60);
        try (var workers = serve(1, worker(type, task -> Map.of("ran", task.getTaskDefName())))) {
            String name = register(workflow("dynamic").add(new Dynamic("pick", "${workflow.input.type}")));
            assertEquals(Map.of("ran", type), reached(start(name, Map.of("type", type)), WorkflowStatus.COMPLETED).getOutput());
        }
    }

    @Test
    void anHttpTaskCallsAndTellsWhatItWasAnswered() {
        String name = register(workflow("http").add(new Http("call").url(System.getenv("PAWL_FAULTS")).method(Http.Input.HttpMethod.GET)));
        Map<?, ?> response = (Map<?, ?>) reached(start(name), WorkflowStatus.COMPLETED).getOutput().get("response");
        assertEquals(200, response.get("statusCode"));
    }

    @Test
    void aFailedWorkflowStartsItsFailureWorkflow() {
        String rescue = register(workflow("rescue").add(new SetVariable("note").input("of", "${workflow.input.workflowId}")).output("of", "${workflow.variables.of}"));
        String name = register(workflow("fails").failureWorkflow(rescue).add(new Terminate("end", "on purpose")));
        String failed = reached(start(name), WorkflowStatus.FAILED).getWorkflowId();
        String id = until("the failure workflow is named", () -> (String) WORKFLOWS.getWorkflow(failed, false).getOutput().get("conductor.failure_workflow"));
        assertEquals(Map.of("of", failed), reached(id, WorkflowStatus.COMPLETED).getOutput());
    }
}
