import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.utils.internals.Exit;

/** Runs Kafka's command line tools, one after another in one JVM: each would take seconds to start. A JSON object per line in, one per line out
 * (rig/driver.ts). */
public class Tools {
  private static final ObjectMapper json = new ObjectMapper();
  private static final List<Runnable> hooks = new ArrayList<>();
  private static Integer code;

  /** Leaves a tool that wants to end the process. */
  private static class Ended extends Error {}

  public static void main(String[] args) throws Exception {
    PrintStream answers = System.out;
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    Exit.setExitProcedure((status, message) -> {
      if (code == null) code = status;
      throw new Ended();
    });
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      JsonNode request = json.readTree(line);
      System.setIn(new ByteArrayInputStream(request.get("input").asText().getBytes(StandardCharsets.UTF_8)));
      ByteArrayOutputStream output = new ByteArrayOutputStream();
      ByteArrayOutputStream errors = new ByteArrayOutputStream();
      System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
      System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));
      boolean done = run(request.get("tool").asText(), json.convertValue(request.get("args"), String[].class));
      String said = output.toString(StandardCharsets.UTF_8);
      Map<String, String> answer = done ? Map.of("answer", said) : Map.of("error", said + errors.toString(StandardCharsets.UTF_8));
      answers.println(json.writeValueAsString(answer));
    }
    // Threads of a tool that failed may be left.
    Runtime.getRuntime().halt(0);
  }

  private static boolean run(String tool, String[] args) throws ReflectiveOperationException {
    code = null;
    hooks.clear();
    try {
      Class.forName(tool).getMethod("main", String[].class).invoke(null, (Object) args);
    } catch (InvocationTargetException error) {
      if (!(error.getCause() instanceof Ended)) {
        error.getCause().printStackTrace();
        return false;
      }
    }
    hooks.forEach(Runnable::run);
    return code == null || code == 0;
  }
}
