import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.management.ManagementFactory;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import java.util.stream.Stream;
import stint.Ids;

/** The test program of the Java client. See program.py. */
public class Program {
  private static final ExecutorService THREADS = Executors.newFixedThreadPool(4);
  private static final List<CompletableFuture<String>> STARTED = new ArrayList<>();
  private static final List<CompletableFuture<Long>> FUTURES = new ArrayList<>();
  private static final List<Object> HELD = new ArrayList<>();
  private static final ExecutorService MANY = Executors.newCachedThreadPool();
  private static final AtomicLong COUNTER = new AtomicLong();
  private static String namespace;
  private static Path authority;
  private static boolean onDemand;
  private static Ids ids;
  private static Ids.Client client;
  private static RuntimeException lastError;

  public static void main(String[] arguments) {
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      System.out.println(answer(lines.nextLine().split(" ")));
    }
    System.exit(0);
  }

  private static String answer(String[] line) {
    try {
      return switch (line[0]) {
        case "open" -> {
          String key = line[2].equals("-") ? null : URLDecoder.decode(line[2], StandardCharsets.UTF_8);
          namespace = line[3].equals("-") ? null : line[3];
          var encoded = Stream.of(line[1].split(","));
          var servers = encoded.map(url -> URLDecoder.decode(url, StandardCharsets.UTF_8)).toList();
          ids = new Ids(servers, key, namespace, time(line[4]), time(line[5]), time(line[6]), authority, onDemand);
          client = new Ids.Client(servers, key, time(line[4]), time(line[5]), time(line[6]), authority, onDemand);
          authority = null;
          onDemand = false;
          yield "ok";
        }
        case "demand" -> {
          onDemand = true;
          yield "ok";
        }
        case "trust" -> {
          authority = Path.of(URLDecoder.decode(line[1], StandardCharsets.UTF_8));
          yield "ok";
        }
        case "start" -> start(line[1].split(","));
        case "join" -> join();
        case "next" -> next(Integer.parseInt(line[1]));
        case "each" -> String.join(" ", Stream.of(line[1].split(",")).map(name -> "" + client.next(name)).toList());
        case "burst" -> burst(Integer.parseInt(line[1]));
        case "sleeps" -> String.valueOf(sleeps(Integer.parseInt(line[1])));
        case "async" -> startAsync(line[1].split(","), line.length > 2);
        case "abandon" -> abandon(line[1], Integer.parseInt(line[2]));
        case "chain" -> chain(Integer.parseInt(line[1]));
        case "overtake" -> overtake(Integer.parseInt(line[1]));
        case "pinned" -> pinned(Integer.parseInt(line[1]));
        case "cancel" -> String.valueOf(FUTURES.remove(0).cancel(false));
        case "runs" -> runs(Integer.parseInt(line[1]));
        case "repeat" -> repeat(line[1].equals("id"), Integer.parseInt(line[2]));
        case "text" -> line.length > 2 ? client.text(line[2], line[1]) : ids.text(line[1]);
        case "threads" -> threads(line[1], Integer.parseInt(line[2]), Integer.parseInt(line[3]));
        case "race" -> race(Integer.parseInt(line[1]), Integer.parseInt(line[2]));
        case "status" -> {
          Ids.Status status = line.length > 1 ? client.status(line[1]) : ids.status();
          yield status.left() + (status.failure() == null ? "" : " " + status.failure().replaceAll("\\s+", " "));
        }
        case "tasks" -> String.valueOf(ManagementFactory.getThreadMXBean().getThreadCount());
        case "hold" -> {
          HELD.addAll(List.of(ids, client));
          yield "ok";
        }
        case "collect" -> {
          System.gc();
          yield "ok";
        }
        case "why" -> why();
        case "pickle" -> pickle();
        case "break" -> breakHttpClients();
        case "exhaust" -> {
          failRefills(line[1].split(","));
          yield "ok";
        }
        case "pins" -> String.valueOf(pins());
        case "locale" -> {
          Locale.setDefault(Locale.forLanguageTag(line[1].replace('_', '-')));
          yield "ok";
        }
        default -> {
          ids.close();
          client.close();
          yield "ok";
        }
      };
    } catch (Ids.RefusedException error) {
      lastError = error;
      return "refused " + error.status + " " + error.type;
    } catch (Ids.UnavailableException error) {
      lastError = error;
      return "unavailable";
    } catch (IllegalStateException error) {
      return "closed";
    } catch (IllegalArgumentException error) {
      lastError = error;
      return "invalid " + error.getMessage();
    }
  }

  private static String start(String[] namespaces) {
    for (String name : namespaces) {
      var call = CompletableFuture.supplyAsync(() -> "" + client.next(name), task -> new Thread(task).start());
      STARTED.add(call.exceptionally(error -> "failed"));
    }
    return "ok";
  }

  private static String startAsync(String[] namespaces, boolean isNested) {
    for (String name : namespaces) {
      CompletableFuture<Long> future = client.nextAsync(name);
      FUTURES.add(future);
      var text = future.thenApply(id -> isNested ? id + " " + client.next(name) : "" + id);
      STARTED.add(text.exceptionally(error -> error.getCause().getClass().getSimpleName()));
    }
    return "ok";
  }

  private static String abandon(String name, int count) {
    Supplier<CompletableFuture<Long>> call =
        () -> client.nextAsync(name).completeOnTimeout(-1L, 50, TimeUnit.MILLISECONDS);
    return Stream.generate(call).limit(count).toList().stream().allMatch(each -> each.join() < 0) ? "ok" : "served";
  }

  /** The callback of each future waits for the next future. */
  private static String chain(int count) {
    var calls = Stream.generate(ids::nextAsync).limit(count).toList();
    var sums = new ArrayList<CompletableFuture<Long>>();
    for (int i = 0; i < count - 1; i++) {
      var following = calls.get(i + 1);
      sums.add(calls.get(i).thenApply(id -> id + following.join()).orTimeout(20, TimeUnit.SECONDS));
    }
    return String.join(" ", sums.stream().map(sum -> sum.handle(Program::shown).join()).toList());
  }

  /** Ends futures whose IDs have arrived, while blocked callbacks keep them in the queue. */
  private static String overtake(int count) {
    var gate = new CompletableFuture<Void>();
    var calls = Stream.generate(ids::nextAsync).limit(count).toList();
    calls.forEach(call -> call.thenRun(gate::join)); // If this thread ran one, it would hang.
    ids.next(); // It is served after all the futures.
    for (int i = 0; i < count; i++) {
      if (i % 2 == 0) calls.get(i).complete(-1L);
      else calls.get(i).completeExceptionally(new IllegalStateException());
    }
    gate.complete(null);
    return String.join(" ", calls.stream().map(call -> call.handle(Program::shown).join()).toList());
  }

  /** In Java 21, a virtual thread keeps its carrier while it is in `computeIfAbsent`. */
  private static String pinned(int count) {
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      Supplier<Long> call = () -> new ConcurrentHashMap<String, Long>().computeIfAbsent("", name -> ids.next());
      var calls = Stream.generate(() -> CompletableFuture.supplyAsync(call, threads)).limit(count).toList();
      return String.join(" ", calls.stream().map(each -> each.handle(Program::shown).join()).toList());
    }
  }

  private static String burst(int count) {
    var calls = Stream.generate(ids::nextAsync).limit(count).toList();
    return String.join(" ", calls.stream().map(call -> call.handle(Program::shown).join()).toList());
  }

  /** Futures are never woken. So a blocking call waits behind them, and stands for an average one, which is halfway. */
  private static long sleeps(int count) {
    var calls = Stream.generate(ids::nextAsync).limit(count - 1).toList();
    long thread = Thread.currentThread().threadId();
    long before = ManagementFactory.getThreadMXBean().getThreadInfo(thread).getWaitedCount();
    ids.next();
    long waits = ManagementFactory.getThreadMXBean().getThreadInfo(thread).getWaitedCount() - before;
    calls.forEach(CompletableFuture::join);
    return waits * count / 2;
  }

  private static String shown(Long id, Throwable error) {
    return error == null ? "" + id : "failed";
  }

  private static String join() {
    var results = STARTED.stream().map(CompletableFuture::join).toList();
    STARTED.clear();
    FUTURES.clear();
    return String.join(" ", results);
  }

  private static String why() {
    var trace = new StringWriter();
    lastError.printStackTrace(new PrintWriter(trace));
    return (trace + " " + ids + " " + client).replaceAll("\\s+", " ");
  }

  private static String pickle() {
    var bytes = new ByteArrayOutputStream();
    try (var output = new ObjectOutputStream(bytes)) {
      output.writeObject(lastError);
      output.flush();
      Object copy = new ObjectInputStream(new ByteArrayInputStream(bytes.toByteArray())).readObject();
      return copy.toString().equals(lastError.toString()) ? "same" : copy.toString();
    } catch (IOException | ClassNotFoundException error) {
      return error.toString();
    }
  }

  /** Looks for what pins a virtual thread in Java 21, though not in later ones: waiting in or for a monitor. */
  private static boolean pins() {
    var caller = new Thread(() -> answer(new String[] {"text", "ord"}));
    caller.start();
    while (caller.isAlive()) {
      var threads = ManagementFactory.getThreadMXBean().dumpAllThreads(true, false);
      for (var thread : threads) {
        if (!thread.getThreadName().equals(caller.getName())) continue;
        if (thread.getThreadState() != Thread.State.TIMED_WAITING) continue;
        boolean isInWait = thread.getStackTrace()[0].getClassName().equals("java.lang.Object");
        return isInWait || thread.getLockedMonitors().length > 0;
      }
    }
    return true;
  }

  /** Ends the thread of each HttpClient, as an OutOfMemoryError can. Returns how many there were. */
  private static String breakHttpClients() {
    var all = Thread.getAllStackTraces().keySet().stream();
    var selectors = all.filter(thread -> thread.getName().endsWith("SelectorManager")).toList();
    selectors.forEach(Thread::interrupt);
    while (selectors.stream().anyMatch(Thread::isAlive)) Thread.yield();
    return String.valueOf(selectors.size());
  }

  /** Lets the next refill of each namespace die of an OutOfMemoryError, while it has a slot. */
  private static void failRefills(String[] namespaces) {
    try {
      var idsOf = Ids.Client.class.getDeclaredMethod("ids", String.class);
      var failures = Ids.class.getDeclaredField("failures");
      idsOf.setAccessible(true);
      failures.setAccessible(true);
      Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {});
      for (String name : namespaces) failures.set(idsOf.invoke(client, name), new FailsOnce());
    } catch (ReflectiveOperationException error) {
      throw new AssertionError(error);
    }
  }

  /** A refill clears its failures when IDs arrive. */
  private static final class FailsOnce extends ConcurrentHashMap<Object, Object> {
    private boolean hasFailed;

    @Override
    public void clear() {
      if (hasFailed) return;
      hasFailed = true;
      throw new OutOfMemoryError();
    }
  }

  private static Duration time(String seconds) {
    if (seconds.equals("Infinity")) return ChronoUnit.FOREVER.getDuration();
    return Duration.ofNanos((long) (Double.parseDouble(seconds) * 1e9));
  }

  private static String repeat(boolean isId, int count) {
    for (int i = 0; i < count; i++) {
      if (isId) ids.next();
      else UUID.randomUUID();
    }
    return "ok";
  }

  private static List<String> inThreads(int threads, Supplier<String> work) {
    var parts = Stream.generate(() -> CompletableFuture.supplyAsync(work, MANY)).limit(threads).toList();
    return parts.stream().map(CompletableFuture::join).toList();
  }

  /** Each loop has its own call, so that the compiler sees one target there. */
  private static String threads(String what, int threads, int count) {
    Supplier<String> work =
        () -> {
          long sum = 0;
          if (what.equals("id")) for (int i = 0; i < count; i++) sum += ids.next();
          else if (what.equals("each")) for (int i = 0; i < count; i++) sum += client.next(namespace);
          else for (int i = 0; i < count; i++) sum += COUNTER.getAndIncrement();
          return "" + sum;
        };
    inThreads(threads, work);
    return "ok";
  }

  private static String race(int threads, int count) {
    Supplier<String> work =
        () -> {
          var drawn = new StringBuilder();
          try {
            for (int i = 0; i < count; i++) drawn.append(ids.next()).append(' ');
          } catch (Ids.RefusedException | IllegalStateException error) {
            lastError = error;
          }
          return drawn.toString();
        };
    return String.join("|", inThreads(threads, work));
  }

  private static String runs(int count) {
    long last = ids.next();
    var text = new StringBuilder().append(last);
    for (int i = 1; i < count; i++) {
      long id = ids.next();
      if (id != last + 1) text.append('-').append(last).append(' ').append(id);
      last = id;
    }
    return text + "-" + last;
  }

  private static String next(int count) {
    Callable<String> draw =
        () -> {
          var drawn = new StringBuilder();
          for (int i = 0; i < count / 4; i++) drawn.append(ids.next()).append(' ');
          return drawn.toString();
        };
    try {
      var all = new StringBuilder();
      for (var part : THREADS.invokeAll(List.of(draw, draw, draw, draw))) all.append(part.get());
      return all.toString().trim();
    } catch (ExecutionException error) {
      throw (RuntimeException) error.getCause();
    } catch (InterruptedException error) {
      throw new AssertionError(error);
    }
  }
}
