import com.netflix.conductor.client.automator.TaskRunnerConfigurer;
import com.netflix.conductor.client.http.ConductorClient;
import com.netflix.conductor.client.worker.Worker;
import com.netflix.conductor.common.metadata.tasks.Task;
import com.netflix.conductor.common.metadata.tasks.TaskResult;
import io.orkes.conductor.client.OrkesClients;
import java.util.List;

/** The worker of the workflow in checkout.json. */
public class Checkout {
    // The address is in CONDUCTOR_SERVER_URL.
    static final OrkesClients CLIENTS = new OrkesClients(ConductorClient.builder().useEnvVariables(true).build());

    static TaskResult charge(Task task) {
        if (task.getRetryCount() == 0) { // so that there is a retry to see
            throw new IllegalStateException("the bank does not answer");
        }
        TaskResult result = new TaskResult(task);
        result.setStatus(TaskResult.Status.COMPLETED);
        return result.addOutputData("payment", "paid-" + task.getInputData().get("order"));
    }

    static TaskRunnerConfigurer work() {
        var workers = List.of(Worker.create("charge", Checkout::charge));
        var runner = new TaskRunnerConfigurer.Builder(CLIENTS.getTaskClient(), workers).withThreadCount(1).build();
        runner.init();
        return runner;
    }

    public static void main(String[] args) {
        work();
    }
}
