package pawl.conductor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static pawl.conductor.Cluster.fault;
import static pawl.conductor.Cluster.leaderIsEntry;
import static pawl.conductor.Cluster.reached;
import static pawl.conductor.Cluster.register;
import static pawl.conductor.Cluster.rest;
import static pawl.conductor.Cluster.serve;
import static pawl.conductor.Cluster.type;
import static pawl.conductor.Cluster.until;
import static pawl.conductor.Cluster.worker;
import static pawl.conductor.Cluster.workflow;

import com.netflix.conductor.common.metadata.tasks.Task;
import com.netflix.conductor.common.run.Workflow.WorkflowStatus;
import com.netflix.conductor.sdk.workflow.def.tasks.SimpleTask;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

@Execution(ExecutionMode.SAME_THREAD)
class OutagesTest {
    /** How long all servers are down. After a minute, each client that backs off has lost patience once. */
    private static final Duration OUTAGE = Duration.ofSeconds(Long.parseLong(System.getenv().getOrDefault("PAWL_OUTAGE_SECONDS", "4")));

    private static final int WIDTH = 60;

    /** Workflows of three steps each, done by workers that count what they finish. */
    private static final class Line implements AutoCloseable {
        final Set<String> done = ConcurrentHashMap.newKeySet();
        final Cluster.Workers workers;
        final List<String> ids;

        Line() {
            String step = type("step", 10);
            workers = serve(4, worker(step, task -> {
                rest(Duration.ofMillis(20));
                done.add(task.getTaskId());
                return Map.of();
            }));
            String name = register(workflow("line").add(new SimpleTask(step, "step_1"), new SimpleTask(step, "step_2"), new SimpleTask(step, "step_3")));
            ids = IntStream.range(0, WIDTH).mapToObj(n -> Cluster.start(name)).toList();
            until("some steps are done", () -> done.size() > 10);
        }

        /** Demands that every workflow ends with each of its steps completed once, and tells how many attempts were lost. */
        int whole() {
            int lost = 0;
            for (String id : ids) {
                List<Task> tasks = reached(id, WorkflowStatus.COMPLETED).getTasks();
                List<String> completed = tasks.stream().filter(task -> task.getStatus() == Task.Status.COMPLETED).map(Task::getReferenceTaskName).toList();
                assertEquals(List.of("step_1", "step_2", "step_3"), completed);
                lost += tasks.size() - completed.size();
            }
            return lost;
        }

        @Override
        public void close() {
            workers.close();
        }
    }

    @Test
    void workGoesOnWhenTheLeaderIsKilled() {
        try (Line line = new Line()) {
            boolean cutOff = leaderIsEntry();
            fault("kill", "leader");
            assertTrue(line.done.size() < 3 * WIDTH, "the leader was killed after the work");
            if (!cutOff) {
                assertEquals(0, line.whole());
            }
            // Clients know one address. Where that was the leader's, they wait for it to come back.
            fault("start", "all");
            line.whole();
        }
    }

    @Test
    void workersGoOnByThemselvesWhenAllServersHaveBeenDown() {
        try (Line line = new Line()) {
            fault("kill", "all");
            assertTrue(line.done.size() < 3 * WIDTH, "the servers were killed after the work");
            rest(OUTAGE);
            fault("start", "all");
            // A task that a server had given away when it was killed, or whose result the SDK
            // gave up, comes again by its response time-out.
            line.whole();
        }
    }
}
