import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.PropertySource;
import stint.Ids;

/** Prints an ID from the manual's bean, and then the error of a call after the shutdown. */
@PropertySource("application.properties") // Spring Boot reads this file by itself.
public class UseSpring {
  public static void main(String[] arguments) {
    Ids.Client ids;
    try (var context = new AnnotationConfigApplicationContext(UseSpring.class, StintConfiguration.class)) {
      ids = context.getBean(Ids.Client.class);
      System.out.println(ids.next("orders"));
    }
    try {
      ids.next("orders");
    } catch (IllegalStateException closed) {
      System.out.println(closed.getMessage());
    }
  }
}
