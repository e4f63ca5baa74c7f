import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import stint.Ids;

/** Uses the installed jar. See use.py. */
public final class Use {
  private static String answer(String url, String file) {
    Path caFile = file.equals("-") ? null : Path.of(file);
    Duration minute = Duration.ofMinutes(1);
    Duration patience = Duration.ofMillis(50);
    try (var ids = new Ids(List.of(url), System.getenv("STINT_KEY"), "orders", minute, minute, patience, caFile)) {
      while (true) {
        try {
          return Long.toString(ids.next());
        } catch (Ids.UnavailableException error) {
          if (error.getMessage().contains(" failed: ")) return "unavailable " + error.getMessage();
        }
      }
    } catch (Ids.RefusedException error) {
      return "refused " + error.status;
    } catch (IllegalArgumentException error) {
      return "invalid " + error.getMessage();
    }
  }

  public static void main(String[] arguments) {
    for (int i = 0; i < arguments.length; i += 2) System.out.println(answer(arguments[i], arguments[i + 1]));
  }
}
