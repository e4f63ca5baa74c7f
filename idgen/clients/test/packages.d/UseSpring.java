import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.ToLongFunction;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import stint.Ids;

/** Prints an ID from each of the manual's beans, and then the error of a call after the shutdown. */
public class UseSpring {
  @SuppressWarnings("unchecked")
  public static void main(String[] arguments) {
    Ids.Client ids;
    try (var context = new AnnotationConfigApplicationContext()) {
      // Spring Boot makes this bean from the properties.
      var time = Duration.ofSeconds(10);
      var servers = List.of(System.getenv("STINT_SERVERS"));
      var settings = new StintConfiguration.Settings(servers, System.getenv("STINT_KEY"), time, time, time, null, false);
      if (settings.toString().contains(settings.key())) throw new AssertionError("the settings print the API key");
      context.getBeanFactory().registerSingleton("settings", settings);
      context.register(StintConfiguration.class);
      context.refresh();
      ids = context.getBean(Ids.Client.class);
      System.out.println(ids.next("orders"));
      var properties = new HashMap<String, Object>();
      context.getBean(HibernatePropertiesCustomizer.class).customize(properties);
      System.out.println(((ToLongFunction<String>) properties.get("stint.ids")).applyAsLong("orders"));
    }
    try {
      ids.next("orders");
    } catch (IllegalStateException closed) {
      System.out.println(closed.getMessage());
    }
  }
}

/** Spring Boot has this interface. */
interface HibernatePropertiesCustomizer {
  void customize(Map<String, Object> properties);
}
