package pawl.conductor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static pawl.conductor.Cluster.CLIENTS;
import static pawl.conductor.Cluster.METADATA;
import static pawl.conductor.Cluster.named;

import com.netflix.conductor.client.exception.ConductorClientException;
import com.netflix.conductor.client.http.ConductorClient;
import com.netflix.conductor.common.metadata.tasks.TaskDef;
import com.netflix.conductor.common.metadata.workflow.WorkflowDef;
import com.netflix.conductor.common.metadata.workflow.WorkflowTask;
import com.netflix.conductor.sdk.workflow.def.tasks.SimpleTask;
import io.orkes.conductor.client.OrkesClients;
import io.orkes.conductor.client.http.OrkesAuthentication;
import io.orkes.conductor.client.model.TagObject;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class DefinitionsTest {
    private static WorkflowDef orders(String name, int version, String description) {
        WorkflowDef def = new WorkflowDef();
        def.setName(name);
        def.setVersion(version);
        def.setDescription(description);
        def.setTimeoutSeconds(60);
        def.setTasks(new SimpleTask("pay", "pay").input("sum", "${workflow.input.sum}").getWorkflowDefTasks());
        return def;
    }

    @Test
    void aDefinitionIsRegisteredReadBackReplacedAndDeleted() {
        String name = named("orders");
        METADATA.registerWorkflowDef(orders(name, 1, "first"), false);
        var twice = assertThrows(ConductorClientException.class, () -> METADATA.registerWorkflowDef(orders(name, 1, "first"), false));
        assertEquals(409, twice.getStatus());
        METADATA.updateWorkflowDefs(List.of(orders(name, 1, "second"), orders(name, 2, "next")));

        WorkflowDef read = METADATA.getWorkflowDef(name, 1);
        assertEquals("second", read.getDescription());
        assertEquals(60, read.getTimeoutSeconds());
        assertEquals(Map.of("sum", "${workflow.input.sum}"), read.getTasks().get(0).getInputParameters());
        assertEquals(2, METADATA.getWorkflowDef(name, null).getVersion());
        assertEquals(List.of(2), METADATA.getAllWorkflowsWithLatestVersions().stream().filter(def -> def.getName().equals(name)).map(WorkflowDef::getVersion).toList());
        assertEquals(2, METADATA.getAllWorkflowDefs().stream().filter(def -> def.getName().equals(name)).count());

        METADATA.unregisterWorkflowDef(name, 1);
        assertEquals(404, assertThrows(ConductorClientException.class, () -> METADATA.getWorkflowDef(name, 1)).getStatus());
    }

    @Test
    void aWrongDefinitionIsRefusedWithTheFieldThatIsWrong() {
        WorkflowDef wrong = orders(named("wrong"), 1, "");
        WorkflowTask twice = wrong.getTasks().get(0);
        wrong.setTasks(List.of(twice, twice));
        var refused = assertThrows(ConductorClientException.class, () -> METADATA.registerWorkflowDef(wrong));
        assertEquals(400, refused.getStatus());
        assertTrue(refused.getValidationErrors().get(0).getMessage().contains("pay"), refused.getValidationErrors().toString());
    }

    @Test
    void taskTypesAreRegisteredChangedListedAndDeleted() {
        TaskDef one = new TaskDef(named("one"));
        TaskDef two = new TaskDef(named("two"), "the second", "who@example.com", 7, 120, 60);
        METADATA.registerTaskDefs(List.of(one, two));
        two.setRetryCount(2);
        two.setRetryLogic(TaskDef.RetryLogic.EXPONENTIAL_BACKOFF);
        METADATA.updateTaskDef(two);

        TaskDef read = METADATA.getTaskDef(two.getName());
        assertEquals(2, read.getRetryCount());
        assertEquals(TaskDef.RetryLogic.EXPONENTIAL_BACKOFF, read.getRetryLogic());
        assertEquals(60, read.getResponseTimeoutSeconds());
        assertTrue(METADATA.getAllTaskDefs().stream().map(TaskDef::getName).toList().containsAll(List.of(one.getName(), two.getName())));

        METADATA.unregisterTaskDef(one.getName());
        assertEquals(404, assertThrows(ConductorClientException.class, () -> METADATA.getTaskDef(one.getName())).getStatus());
    }

    @Test
    void tagsStandOnDefinitionsAndTaskTypes() {
        String name = named("tagged");
        METADATA.registerWorkflowDef(orders(name, 1, ""));
        METADATA.registerTaskDefs(List.of(new TaskDef(name)));
        TagObject tag = new TagObject();
        tag.setKey("team");
        tag.setValue("payments");
        METADATA.addWorkflowTag(tag, name);
        METADATA.setTaskTags(List.of(tag), name);
        assertEquals(List.of("payments"), METADATA.getWorkflowTags(name).stream().map(TagObject::getValue).toList());
        assertEquals(List.of("payments"), METADATA.getTaskTags(name).stream().map(TagObject::getValue).toList());
        METADATA.deleteWorkflowTag(tag, name);
        assertEquals(List.of(), METADATA.getWorkflowTags(name));
    }

    @Test
    void secretsAreToldByTheirNamesOnly() {
        var secrets = CLIENTS.getSecretClient();
        String key = named("secret");
        secrets.putSecret("swordfish", key);
        assertTrue(secrets.secretExists(key));
        assertTrue(secrets.listAllSecretNames().contains(key));
        assertThrows(ConductorClientException.class, () -> secrets.getSecret(key));
        secrets.deleteSecret(key);
        assertFalse(secrets.secretExists(key));
    }

    @Test
    void aClusterWithoutAccessControlAcceptsAnyKey() throws IOException {
        // The other tests share a cluster with access control, so this test starts its own node.
        var sandbox = new ProcessBuilder("../../../../bin/pawl", "sandbox", "--skip-time", "--nodes=1")
            .redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try {
            String url = sandbox.inputReader().readLine().replaceAll(".*\"conductor\":\"([^\"]+)\".*", "$1");
            var credentials = new OrkesAuthentication("key", "secret");
            var client = ConductorClient.builder().basePath(url).addHeaderSupplier(credentials).build();
            assertFalse(credentials.getToken().isEmpty());
            assertEquals(List.of(), new OrkesClients(client).getMetadataClient().getAllTaskDefs());
        } finally {
            sandbox.destroy();
        }
    }
}
