import java.io.*;
import java.net.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.logging.*;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Tools JAR: runs main classes of Kafka side by side in one JVM, each as if it were a process, since a JVM takes longer to start than a
 * tool to work. A line of the input has, between tabs, a folder, the class and its arguments. Files 7, 8 and 9 of the folder are the
 * standard streams, and 6 gets the exit status. JAR, the tools' own, is loaded anew for each, as they count in static fields.
 *
 * If a line has only the folder, the class and the arguments are in its file 5, each ended by a zero byte. The line "stop", tab, folder
 * does what SIGTERM does to a process. The property tools.trap.exit also catches System.exit.
 */
public class Tools {
    record Run(InputStream in, PrintStream out, PrintStream err, PrintStream status, Queue<Runnable> hooks, AtomicBoolean ended) {
        void exit(int code) {
            if (ended.getAndSet(true)) return;
            while (!hooks.isEmpty()) hooks.remove().run();
            out.close();
            err.close();
            status.println(code);
            status.close();
        }
    }

    static final InheritableThreadLocal<Run> RUN = new InheritableThreadLocal<>();

    public static void main(String[] args) throws Exception {
        URL[] jar = {new File(args[0]).toURI().toURL()};
        var lines = new BufferedReader(new InputStreamReader(System.in));
        org.slf4j.LoggerFactory.getLogger(Tools.class); // logs go on to the JVM's own stream
        System.setOut(routed(Run::out));
        System.setErr(routed(Run::err));
        System.setIn(new InputStream() {
            public int read() throws IOException { return RUN.get().in.read(); }
            public int read(byte[] b, int at, int n) throws IOException { return RUN.get().in.read(b, at, n); }
        });
        Exit.setShutdownHookAdder((name, hook) -> RUN.get().hooks.add(hook));
        Exit.setExitProcedure((code, message) -> exit(code));
        if (Boolean.getBoolean("tools.trap.exit")) trapExit();
        var runs = new HashMap<String, Run>();
        for (String line; (line = lines.readLine()) != null; ) {
            String[] words = line.split("\t");
            if (words[0].equals("stop")) {
                RUN.set(runs.get(words[1]));
                new Thread(() -> RUN.get().exit(143)).start();
                continue;
            }
            String[] call = words.length > 1 ? Arrays.copyOfRange(words, 1, words.length) : arguments(words[0] + "/5");
            RUN.set(new Run(new FileInputStream(words[0] + "/7"), open(words[0] + "/8"), open(words[0] + "/9"), open(words[0] + "/6"), new ArrayDeque<>(), new AtomicBoolean()));
            runs.put(words[0], RUN.get());
            new Thread(() -> run(new URLClassLoader(jar), call[0], Arrays.copyOfRange(call, 1, call.length))).start();
        }
    }

    static String[] arguments(String file) throws IOException {
        String[] words = Files.readString(Path.of(file)).split("\0", -1);
        return Arrays.copyOf(words, words.length - 1);
    }

    static void exit(int code) {
        RUN.get().exit(code);
        throw new Error("exit");
    }

    // The logging framework would forget the handler of a logger that nothing refers to.
    static final Logger EXITS = Logger.getLogger("java.lang.Runtime");

    /** Runtime.exit logs its status before it ends the JVM. It ignores exceptions of the logger, so the handler never returns. */
    static void trapExit() {
        EXITS.setLevel(Level.FINE);
        EXITS.addHandler(new Handler() {
            public void publish(LogRecord call) {
                RUN.get().exit(Integer.parseInt(call.getMessage().replaceAll("[^-0-9]", "")));
                while (true) LockSupport.park();
            }
            public void flush() {}
            public void close() {}
        });
    }

    static void run(ClassLoader loader, String main, Object args) {
        Thread.currentThread().setContextClassLoader(loader);
        try (var in = RUN.get().in) {
            loader.loadClass(main).getMethod("main", String[].class).invoke(null, args);
            RUN.get().exit(0);
        } catch (Exception e) { // after an exit nobody hears this
            System.err.print("Exception in thread \"main\" ");
            (e instanceof java.lang.reflect.InvocationTargetException ? e.getCause() : e).printStackTrace();
            RUN.get().exit(1);
        }
    }

    static PrintStream open(String file) throws IOException { return new PrintStream(new FileOutputStream(file, true)); }

    static PrintStream routed(java.util.function.Function<Run, PrintStream> stream) {
        return new PrintStream(new OutputStream() {
            public void write(int b) { stream.apply(RUN.get()).write(b); }
            public void write(byte[] b, int at, int n) { stream.apply(RUN.get()).write(b, at, n); }
        }) {
            public void close() {}
        };
    }
}
