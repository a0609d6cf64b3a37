import java.util.ArrayList;

/** Checks NAME=ADDRESS... runs the checks of share groups and streams groups on each cluster, which must have no topics of earlier runs. */
public class Checks {
    public static void main(String[] args) throws Exception {
        for (String arg : args) {
            String prefix = arg.split("=")[0] + ": ";
            try (var cluster = new Cluster(arg.split("=")[1])) {
                var threads = new ArrayList<Thread>();
                new ShareChecks(cluster).all().forEach((name, check) -> threads.add(new Thread(() -> Cluster.report(prefix + name, check))));
                threads.add(new Thread(() -> new StreamsChecks(cluster).run(prefix)));
                threads.forEach(Thread::start);
                for (var thread : threads) thread.join();
            }
        }
        System.exit(0); // a failed check may have left clients running
    }
}
