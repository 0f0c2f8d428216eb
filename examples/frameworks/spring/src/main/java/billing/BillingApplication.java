package billing;

import com.netflix.conductor.client.automator.TaskRunnerConfigurer;
import com.netflix.conductor.client.http.TaskClient;
import com.netflix.conductor.client.worker.Worker;
import io.orkes.conductor.client.ApiClient;
import java.util.List;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

/** Serves every Worker bean as a step. */
@SpringBootApplication
public class BillingApplication {
    /** Spring stops the runner before the beans that it depends on, so running steps keep their database. */
    @Bean(initMethod = "init", destroyMethod = "shutdown")
    TaskRunnerConfigurer runner(List<Worker> workers) {
        // The client reads CONDUCTOR_SERVER_URL, and CONDUCTOR_AUTH_KEY and CONDUCTOR_AUTH_SECRET if they are set.
        var tasks = new TaskClient(ApiClient.builder().useEnvVariables(true).build());
        return new TaskRunnerConfigurer.Builder(tasks, workers).withThreadCount(4).build();
    }

    public static void main(String[] args) {
        SpringApplication.run(BillingApplication.class, args);
    }
}
