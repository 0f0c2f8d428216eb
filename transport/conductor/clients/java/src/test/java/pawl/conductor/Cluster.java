package pawl.conductor;

import com.netflix.conductor.client.automator.TaskRunnerConfigurer;
import com.netflix.conductor.client.http.ConductorClient;
import com.netflix.conductor.client.worker.Worker;
import com.netflix.conductor.common.metadata.tasks.Task;
import com.netflix.conductor.common.metadata.tasks.TaskDef;
import com.netflix.conductor.common.metadata.tasks.TaskResult;
import com.netflix.conductor.common.metadata.workflow.StartWorkflowRequest;
import com.netflix.conductor.common.metadata.workflow.WorkflowDef;
import com.netflix.conductor.common.run.Workflow;
import com.netflix.conductor.common.run.Workflow.WorkflowStatus;
import com.netflix.conductor.sdk.workflow.def.WorkflowBuilder;
import com.netflix.conductor.sdk.workflow.executor.WorkflowExecutor;
import io.orkes.conductor.client.ApiClient;
import io.orkes.conductor.client.OrkesClients;
import io.orkes.conductor.client.http.OrkesMetadataClient;
import io.orkes.conductor.client.http.OrkesTaskClient;
import io.orkes.conductor.client.http.OrkesWorkflowClient;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * The cluster that {@code pawl sandbox} announces in the environment, as the tests see it:
 * the SDK's clients and workers, faults, and waiting for what must come.
 */
final class Cluster {
    static final ConductorClient CLIENT = builder().useEnvVariables(true).build();
    static final OrkesClients CLIENTS = new OrkesClients(CLIENT);
    static final OrkesWorkflowClient WORKFLOWS = CLIENTS.getWorkflowClient();
    static final OrkesTaskClient TASKS = CLIENTS.getTaskClient();
    static final OrkesMetadataClient METADATA = CLIENTS.getMetadataClient();
    static final WorkflowExecutor EXECUTOR = new WorkflowExecutor(CLIENT, 50);

    /** Long enough for a slow machine that has just lost a leader. */
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final String RUN = Long.toString(System.currentTimeMillis(), 36);
    private static final AtomicInteger MADE = new AtomicInteger();

    private Cluster() {}

    /** Returns the builder of a client that trusts the CA of a secure sandbox. */
    static ApiClient.ApiClientBuilder builder() {
        String ca = System.getenv("PAWL_CA_FILE");
        try {
            return ca == null ? ApiClient.builder() : ApiClient.builder().sslCaCert(new ByteArrayInputStream(Files.readAllBytes(Path.of(ca))));
        } catch (IOException e) {
            throw new AssertionError(e);
        }
    }

    /** Makes a name that no other test and no earlier run has used. */
    static String named(String what) {
        return "java_" + what + "_" + RUN + "_" + MADE.incrementAndGet();
    }

    /** Asks again and again until there is an answer. */
    static <T> T until(String what, Supplier<T> ask) {
        Instant deadline = Instant.now().plus(PATIENCE);
        for (; ; ) {
            T answer = ask.get();
            if (answer != null && answer != Boolean.FALSE) {
                return answer;
            }
            if (Instant.now().isAfter(deadline)) {
                throw new AssertionError("after " + PATIENCE.toSeconds() + " s still waiting until " + what);
            }
            rest(Duration.ofMillis(50));
        }
    }

    static void rest(Duration time) {
        try {
            Thread.sleep(time);
        } catch (InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }

    /** Starts to describe a workflow with a name of its own. */
    static WorkflowBuilder<Map<String, Object>> workflow(String what) {
        return new WorkflowBuilder<Map<String, Object>>(EXECUTOR)
                .name(named(what))
                .version(1)
                .timeoutPolicy(WorkflowDef.TimeoutPolicy.ALERT_ONLY, 0);
    }

    /** Registers a described workflow and returns its name. */
    static String register(WorkflowBuilder<Map<String, Object>> described) {
        WorkflowDef def = described.build().toWorkflowDef();
        METADATA.registerWorkflowDef(def, false);
        return def.getName();
    }

    /** Registers a task type that is tried three times more, without a delay. */
    static String type(String what, int responseTimeoutSeconds) {
        TaskDef def = new TaskDef(named(what));
        def.setRetryCount(3);
        def.setRetryDelaySeconds(0);
        def.setTimeoutSeconds(0);
        def.setResponseTimeoutSeconds(responseTimeoutSeconds);
        METADATA.registerTaskDefs(List.of(def));
        return def.getName();
    }

    static StartWorkflowRequest request(String name, Map<String, Object> input) {
        StartWorkflowRequest request = new StartWorkflowRequest();
        request.setName(name);
        request.setVersion(1);
        request.setInput(input);
        return request;
    }

    static String start(String name) {
        return start(name, Map.of());
    }

    static String start(String name, Map<String, Object> input) {
        return WORKFLOWS.startWorkflow(request(name, input));
    }

    /** Waits until a workflow has a status; gives up at once when it has ended in another way. */
    static Workflow reached(String id, WorkflowStatus status) {
        return until("workflow " + id + " is " + status, () -> {
            Workflow workflow = WORKFLOWS.getWorkflow(id, true);
            if (workflow.getStatus() != status && workflow.getStatus().isTerminal()) {
                throw new AssertionError("workflow " + id + " is " + workflow.getStatus() + ", not " + status + ": " + workflow.getReasonForIncompletion());
            }
            return workflow.getStatus() == status ? workflow : null;
        });
    }

    /** Waits until a task is there and has not ended. */
    static Task open(String id, String ref) {
        return until("task " + ref + " of " + id + " is open", () -> WORKFLOWS.getWorkflow(id, true).getTasks().stream()
                .filter(task -> task.getReferenceTaskName().equals(ref) && !task.getStatus().isTerminal())
                .findAny().orElse(null));
    }

    /** Runs workers by the SDK's own runner, each with so many threads, until it is closed. */
    static Workers serve(int threads, Worker... workers) {
        TaskRunnerConfigurer runner = new TaskRunnerConfigurer.Builder(TASKS, List.of(workers)).withThreadCount(threads).build();
        runner.init();
        return runner::shutdown;
    }

    /** Workers that run until they are closed. */
    interface Workers extends AutoCloseable {
        @Override
        void close();
    }

    /** Makes a worker that completes each task with what a function makes of it. */
    static Worker worker(String type, Function<Task, Map<String, Object>> work) {
        return Worker.create(type, task -> {
            TaskResult result = new TaskResult(task);
            result.setOutputData(work.apply(task));
            result.setStatus(TaskResult.Status.COMPLETED);
            return result;
        });
    }

    /** Has the sandbox kill or start nodes, and returns when they are gone or ready. */
    static void fault(String verb, String node) {
        call(HttpRequest.newBuilder(URI.create(System.getenv("PAWL_FAULTS") + "/" + verb + "?node=" + node)).POST(HttpRequest.BodyPublishers.noBody()));
    }

    /** Tells whether the SDK talks to the node that leads. */
    static boolean leaderIsEntry() {
        String nodes = call(HttpRequest.newBuilder(URI.create(System.getenv("PAWL_FAULTS"))));
        return nodes.replaceAll(".*\"leader\":\"(\\w+)\".*", "$1").equals(nodes.replaceAll(".*\"entry\":\"(\\w+)\".*", "$1"));
    }

    /** Returns whether the sandbox has completed a rotation of the cluster key and the CA. */
    static boolean hasRotated() {
        return call(HttpRequest.newBuilder(URI.create(System.getenv("PAWL_FAULTS")))).matches(".*\"rotations\":[1-9].*");
    }

    private static String call(HttpRequest.Builder request) {
        try {
            var answer = HttpClient.newHttpClient().send(request.build(), BodyHandlers.ofString());
            if (answer.statusCode() != 200) {
                throw new AssertionError(answer.uri() + ": " + answer.statusCode() + " " + answer.body());
            }
            return answer.body().strip();
        } catch (IOException | InterruptedException e) {
            throw new AssertionError(e);
        }
    }
}
