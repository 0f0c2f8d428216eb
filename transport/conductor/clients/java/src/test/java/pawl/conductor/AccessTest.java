package pawl.conductor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static pawl.conductor.Cluster.CLIENTS;
import static pawl.conductor.Cluster.named;
import static pawl.conductor.Cluster.reached;
import static pawl.conductor.Cluster.register;
import static pawl.conductor.Cluster.start;
import static pawl.conductor.Cluster.until;
import static pawl.conductor.Cluster.worker;
import static pawl.conductor.Cluster.workflow;

import com.netflix.conductor.client.automator.TaskRunnerConfigurer;
import com.netflix.conductor.client.exception.ConductorClientException;
import com.netflix.conductor.common.run.Workflow.WorkflowStatus;
import com.netflix.conductor.sdk.workflow.def.tasks.SimpleTask;
import io.orkes.conductor.client.AuthorizationClient;
import io.orkes.conductor.client.OrkesClients;
import io.orkes.conductor.client.model.AccessKeyStatus;
import io.orkes.conductor.client.model.AuthorizationRequest;
import io.orkes.conductor.client.model.CreateOrUpdateApplicationRequest;
import io.orkes.conductor.client.model.GenerateTokenRequest;
import io.orkes.conductor.client.model.SubjectRef;
import io.orkes.conductor.client.model.TagObject;
import io.orkes.conductor.client.model.TargetRef;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIfEnvironmentVariable;
import org.junit.jupiter.api.function.Executable;

@DisabledIfEnvironmentVariable(named = "SECURE", matches = "0")
class AccessTest {
    private static final AuthorizationClient ADMIN = CLIENTS.getAuthorizationClient();

    @BeforeAll
    static void awaitRotation() {
        until("the cluster key and the CA have rotated", Cluster::hasRotated);
    }

    private static CreateOrUpdateApplicationRequest withName(String name) {
        var request = new CreateOrUpdateApplicationRequest();
        request.setName(name);
        return request;
    }

    private static OrkesClients logIn(String keyId, String secret) {
        return new OrkesClients(Cluster.builder().basePath(Cluster.CLIENT.getBasePath()).credentials(keyId, secret).build());
    }

    private static void grant(String application, TargetRef.TypeEnum type, String name) {
        var subject = new SubjectRef();
        subject.setType(SubjectRef.TypeEnum.USER);
        subject.setId("app:" + application);
        var target = new TargetRef();
        target.setType(type);
        target.setId(name);
        var request = new AuthorizationRequest();
        request.setSubject(subject);
        request.setTarget(target);
        request.setAccess(List.of(AuthorizationRequest.AccessEnum.EXECUTE));
        ADMIN.grantPermissions(request);
    }

    private static int statusOf(Executable call) {
        return assertThrows(ConductorClientException.class, call).getStatus();
    }

    @Test
    void anApplicationHasANameTagsRolesAndAccessKeys() {
        String id = ADMIN.createApplication(withName("Billing (test)")).getId();
        assertEquals("Billing", ADMIN.updateApplication(withName("Billing"), id).getName());
        assertTrue(ADMIN.listApplications().stream().anyMatch(app -> app.getId().equals(id)));
        var tag = new TagObject();
        tag.setType(TagObject.TypeEnum.METADATA);
        tag.setKey("team");
        tag.setValue("payments");
        ADMIN.setApplicationTags(List.of(tag), id);
        assertEquals(List.of(tag), ADMIN.getApplicationTags(id));

        var key = ADMIN.createAccessKey(id);
        assertEquals(id, ADMIN.getApplicationByAccessKeyId(key.getId()).getId());
        var own = logIn(key.getId(), key.getSecret());
        assertEquals(403, statusOf(() -> own.getMetadataClient().getAllTaskDefs()));
        ADMIN.addRoleToApplicationUser(id, "METADATA_MANAGER");
        own.getMetadataClient().getAllTaskDefs();
        var user = own.getTokenClient().getUserInfo();
        assertEquals(List.of("app:" + id, "Billing", "developer"), List.of(user.getId(), user.getName(), user.getRoles().get(0).getName()));
        assertEquals(AccessKeyStatus.INACTIVE, ADMIN.toggleAccessKeyStatus(id, key.getId()).getStatus());
        assertEquals(401, statusOf(() -> own.getMetadataClient().getAllTaskDefs()));

        ADMIN.deleteAccessKey(id, key.getId());
        assertTrue(ADMIN.getAccessKeys(id).isEmpty());
        ADMIN.deleteApplication(id);
        assertEquals(404, statusOf(() -> ADMIN.getApplication(id)));
    }

    @Test
    void aRestrictedApplicationReachesOnlyItsWorkflowAndItsTaskType() {
        String id = ADMIN.createApplication(withName("worker")).getId();
        String type = named("granted");
        String granted = register(workflow("granted").add(new SimpleTask(type, "task")));
        String other = register(workflow("other").add(new SimpleTask(type, "task")));
        ADMIN.addRoleToApplicationUser(id, "WORKER");
        grant(id, TargetRef.TypeEnum.TASK_DEF, type);
        grant(id, TargetRef.TypeEnum.WORKFLOW_DEF, granted);
        assertEquals("app:" + id, ADMIN.getPermissions("TASK_DEF", type).get("EXECUTE").get(0).getId());

        var key = ADMIN.createAccessKey(id);
        var own = logIn(key.getId(), key.getSecret());
        var runner = new TaskRunnerConfigurer.Builder(own.getTaskClient(), List.of(worker(type, task -> Map.of()))).withThreadCount(1).build();
        runner.init();
        try (Cluster.Workers workers = runner::shutdown) {
            reached(own.getWorkflowClient().startWorkflow(Cluster.request(granted, Map.of())), WorkflowStatus.COMPLETED);
        }
        assertEquals(403, statusOf(() -> own.getWorkflowClient().startWorkflow(Cluster.request(other, Map.of()))));
        assertEquals(403, statusOf(() -> own.getWorkflowClient().getWorkflow(start(other), false)));
        assertEquals(403, statusOf(() -> own.getTaskClient().batchPollTasksByTaskType(named("other"), "worker", 1, 1)));
    }

    @Test
    void aWrongSecretIsRefused() {
        var key = ADMIN.createAccessKey(ADMIN.createApplication(withName("wrong")).getId());
        String wrong = "0".repeat(64);
        assertEquals(401, statusOf(() -> CLIENTS.getTokenClient().generateToken(new GenerateTokenRequest(key.getId(), wrong))));
        assertThrows(RuntimeException.class, () -> logIn(key.getId(), wrong).getAuthorizationClient().listApplications());
    }
}
