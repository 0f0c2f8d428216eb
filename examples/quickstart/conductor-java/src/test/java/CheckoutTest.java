import static com.netflix.conductor.common.metadata.tasks.TaskResult.Status.COMPLETED;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.netflix.conductor.common.metadata.workflow.StartWorkflowRequest;
import java.util.Map;
import org.junit.jupiter.api.Test;

class CheckoutTest {
    @Test
    void orderIsChargedShippedAndClosed() throws Exception {
        assertEquals(0, new ProcessBuilder("pawl", "definition", "apply", "checkout.json").start().waitFor());
        var runner = Checkout.work();
        try {
            var start = new StartWorkflowRequest().withName("checkout").withVersion(1)
                    .withInput(Map.of("order", "A1", "returnWithin", "14 days"));
            var id = Checkout.CLIENTS.getWorkflowClient().executeWorkflow(start, "charge", 60).get().getWorkflowId();
            var tasks = Checkout.CLIENTS.getTaskClient();
            tasks.updateTaskSync(id, "shipped", COMPLETED, Map.of("parcel", "P7"));
            var done = tasks.updateTaskSync(id, "returns", COMPLETED, Map.of()); // ends the timer early

            assertEquals("COMPLETED", done.getStatus().name());
            assertEquals(Map.of("payment", "paid-A1", "parcel", "P7"), done.getOutput());
        } finally {
            runner.shutdown();
        }
    }
}
