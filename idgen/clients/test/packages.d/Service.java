import java.sql.SQLException;
import java.util.List;
import java.util.Scanner;
import java.util.function.ToLongFunction;
import javax.persistence.Entity;
import javax.persistence.GeneratedValue;
import javax.persistence.GenerationType;
import javax.persistence.Id;
import javax.persistence.SequenceGenerator;
import javax.persistence.Table;
import org.hibernate.JDBCException;
import org.hibernate.Session;
import org.hibernate.SessionFactory;
import org.hibernate.StatelessSession;
import org.hibernate.cfg.Configuration;
import org.hibernate.tool.hbm2ddl.SchemaUpdate;
import stint.Ids;

/** A service with Hibernate 3.6, as services.py describes it. {@code PurchaseOrder} is that of the recipe. */
public final class Service {
  /** Hibernate 6 passes the field's annotation by itself. */
  public static final class Generator extends StintIdGenerator {
    public Generator() throws NoSuchFieldException {
      super(PurchaseOrder.class.getDeclaredField("id").getAnnotation(StintId.class));
    }
  }

  private static void migrate(Configuration configuration) throws Exception {
    // hbm2ddl.auto=update runs the same, but only logs its errors.
    SchemaUpdate update = new SchemaUpdate(configuration);
    update.execute(false, true);
    if (!update.getExceptions().isEmpty()) {
      throw (Exception) update.getExceptions().get(0);
    }
  }

  private static void insert(SessionFactory factory, Class<?> model, String item, int count) throws Exception {
    Session session = factory.openSession();
    try {
      session.beginTransaction();
      for (int index = 0; index < count; index++) {
        Object order = model.getDeclaredConstructor().newInstance();
        model.getDeclaredField("item").set(order, item);
        session.persist(order);
      }
      session.getTransaction().commit();
    } catch (JDBCException error) {
      session.getTransaction().rollback();
      throw error.getSQLException();
    } finally {
      session.close();
    }
  }

  private static void insertWithId(SessionFactory factory, long id) throws SQLException {
    PurchaseOrder order = new PurchaseOrder();
    order.id = id;
    StatelessSession session = factory.openStatelessSession();
    try {
      session.beginTransaction();
      session.insert(order);
      session.getTransaction().commit();
    } catch (JDBCException error) {
      session.getTransaction().rollback();
      throw error.getSQLException();
    } finally {
      session.close();
    }
  }

  public static void main(String[] arguments) throws Exception {
    Class<?> model = Class.forName(arguments[0]);
    Configuration configuration = new Configuration()
        .addAnnotatedClass(model)
        .setProperty("hibernate.connection.url", "jdbc:postgresql://127.0.0.1:" + arguments[1] + "/postgres")
        .setProperty("hibernate.connection.username", "postgres")
        .setProperty("hibernate.dialect", "org.hibernate.dialect.PostgreSQLDialect")
        .setProperty("hibernate.id.new_generator_mappings", "true"); // as in Hibernate 5 and later
    Ids.Client client = new Ids.Client(List.of(System.getenv("STINT_SERVERS")), System.getenv("STINT_KEY"));
    configuration.getProperties().put("stint.ids", (ToLongFunction<String>) client::next);
    SessionFactory factory = configuration.buildSessionFactory();
    for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
      String[] words = input.nextLine().split(" ");
      try {
        switch (words[0]) {
          case "migrate" -> migrate(configuration);
          case "insert" -> insert(factory, model, words[1], Integer.parseInt(words[2]));
          case "insert-with-id" -> insertWithId(factory, Long.parseLong(words[2]));
          default -> throw new IllegalArgumentException(words[0]);
        }
        System.out.println("ok");
      } catch (SQLException refusal) {
        System.out.println(refusal.getSQLState() + " " + refusal.getMessage().replace('\n', ' '));
      }
    }
  }
}

@Entity
@Table(name = "PurchaseOrder")
class OrderWithIdentity {
  @Id
  @GeneratedValue(strategy = GenerationType.IDENTITY)
  Long id;

  String item;
}

/** What {@code @GeneratedValue} alone means in Hibernate 6. */
@Entity
@Table(name = "PurchaseOrder")
class OrderWithSequence {
  @Id
  @GeneratedValue(strategy = GenerationType.SEQUENCE, generator = "sequence")
  @SequenceGenerator(name = "sequence", sequenceName = "PurchaseOrder_SEQ", allocationSize = 50)
  Long id;

  String item;
}
