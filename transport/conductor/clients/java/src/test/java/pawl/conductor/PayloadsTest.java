package pawl.conductor;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static pawl.conductor.Cluster.named;
import static pawl.conductor.Cluster.reached;
import static pawl.conductor.Cluster.register;
import static pawl.conductor.Cluster.serve;
import static pawl.conductor.Cluster.start;
import static pawl.conductor.Cluster.worker;
import static pawl.conductor.Cluster.workflow;

import com.netflix.conductor.common.run.Workflow;
import com.netflix.conductor.common.run.Workflow.WorkflowStatus;
import com.netflix.conductor.sdk.workflow.def.tasks.SimpleTask;
import java.math.BigInteger;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Payloads come through a workflow and two workers as they were. */
class PayloadsTest {
    private static void comesThrough(Object payload) {
        String echo = named("echo");
        List<Object> seen = new CopyOnWriteArrayList<>();
        try (var workers = serve(1, worker(echo, task -> {
            seen.add(task.getInputData().get("payload"));
            return task.getInputData();
        }))) {
            String name = register(workflow("payload").add(
                    new SimpleTask(echo, "first").input("payload", "${workflow.input.payload}"),
                    new SimpleTask(echo, "second").input("payload", "${first.output.payload}")).output("payload", "${second.output.payload}"));
            Workflow done = reached(start(name, Map.of("payload", payload)), WorkflowStatus.COMPLETED);
            assertEquals(List.of(payload, payload), seen);
            assertEquals(Map.of("payload", payload), done.getInput());
            assertEquals(Map.of("payload", payload), done.getOutput());
        }
    }

    @Test
    void numbersOf64BitsAndMore() {
        comesThrough(Map.of("most", Long.MAX_VALUE, "least", Long.MIN_VALUE, "beyond", BigInteger.TWO.pow(100), "over", 9007199254740993L,
                "huge", Double.MAX_VALUE, "tiny", Double.MIN_VALUE, "third", 1.0 / 3, "whole", 1.0, "zero", 0));
    }

    @Test
    void nullsAloneAndAmongOthers() {
        Map<String, Object> payload = new HashMap<>();
        payload.put("none", null);
        payload.put("some", Arrays.asList(null, 1, null));
        payload.put("within", Collections.singletonMap("none", null));
        payload.put("empty", Map.of());
        payload.put("text", "");
        comesThrough(payload);
    }

    @Test
    void keysWithDotsBracketsQuotesAndOtherScripts() {
        comesThrough(Map.of("a.b", 1, "a.b.c", Map.of("d.e", 2), "", 3, "x[0]", 5, "ключ", "значение", "鍵", "値", "🗝️", "🚪", "\"", "\\", "it's", "'"));
    }

    @Test
    void textThatLooksLikeSomethingElse() {
        comesThrough(Map.of("template", "${workflow.input.secret} and $${x}", "json", "{\"a\":[1,2]}", "number", "12345678901234567890", "lines", "a\r\nb\tc\u0000d\u2028e"));
    }

    @Test
    void aHundredLevels() {
        Object payload = "the end";
        for (int level = 0; level < 100; level++) {
            payload = level % 2 == 0 ? List.of(payload) : Map.of("down", payload);
        }
        comesThrough(payload);
    }

    @Test
    void halfAMillionLettersAndTenThousandFields() {
        comesThrough("äbc€".repeat(125_000));
        comesThrough(IntStream.range(0, 10_000).boxed().collect(Collectors.toMap(n -> "field_" + n, n -> Map.of("n", n, "half", n / 2.0))));
    }

    @Test
    void anOutputThatIsTooLargeFailsItsTaskAtOnceAndSaysWhy() {
        String bloat = named("bloat");
        try (var workers = serve(1, worker(bloat, task -> Map.of("text", "x".repeat(10_500_000))))) {
            Workflow failed = reached(start(register(workflow("bloat").add(new SimpleTask(bloat, "only")))), WorkflowStatus.FAILED);
            assertTrue(failed.getReasonForIncompletion().contains("at most 10485760 are allowed"), failed.getReasonForIncompletion());
        }
    }
}
