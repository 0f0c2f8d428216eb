package billing;

import com.netflix.conductor.client.worker.Worker;
import com.netflix.conductor.common.metadata.tasks.Task;
import com.netflix.conductor.common.metadata.tasks.TaskResult;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;

/** The step create_invoice of checkout.py. An exception fails the attempt, and Pawl retries it. */
@Component
class CreateInvoice implements Worker {
    // A step can run more than once. A repeated order therefore gets the number of its existing invoice.
    private static final String INSERT = """
            INSERT INTO invoices (order_id, cents) VALUES (:order, :cents)
            ON CONFLICT (order_id) DO UPDATE SET cents = invoices.cents WHERE invoices.cents = excluded.cents
            RETURNING number""";

    private final JdbcClient database;

    CreateInvoice(JdbcClient database) {
        this.database = database;
    }

    @Override
    public String getTaskDefName() {
        return "create_invoice";
    }

    @Override
    public TaskResult execute(Task task) {
        var number = database.sql(INSERT).params(task.getInputData()).query(Long.class).optional();
        var result = new TaskResult(task);
        if (number.isEmpty()) {
            result.setStatus(TaskResult.Status.FAILED_WITH_TERMINAL_ERROR);
            result.setReasonForIncompletion("the order already has an invoice for another amount");
            return result;
        }
        result.setStatus(TaskResult.Status.COMPLETED);
        return result.addOutputData("number", number.get());
    }
}
