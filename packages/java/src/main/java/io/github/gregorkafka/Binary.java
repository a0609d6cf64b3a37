package io.github.gregorkafka;

import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Pattern;

/**
 * Extracts and runs the gregor executable. The jar has it in a directory such as {@code linux_amd64}, next to a
 * {@code binary.properties} with its name, size and SHA-256, so jars for several platforms can share a class path.
 * In the jar for all platforms, the properties instead name an xz archive and the executable's offset in its contents.
 */
final class Binary {
    // A JVM can hold a file lock only once. A string literal is the same monitor for all of its class loaders.
    private static final Object EXTRACTION = "io.github.gregorkafka.Binary.EXTRACTION";
    private static final Pattern TEXT_FILE_BUSY = Pattern.compile("error(=|: )26\\b");
    private static final int LAUNCH_ATTEMPTS = 500;
    private static final int COPY_BYTES = 1 << 16;

    private Binary() {
    }

    /** Returns GREGOR_BINARY, or else the path of the jar's executable in the user's cache. */
    static String locate() {
        String override = System.getenv().getOrDefault("GREGOR_BINARY", "");
        if (!override.isEmpty()) {
            return override;
        }
        String platform = os() + "_" + arch();
        try (InputStream in = Binary.class.getResourceAsStream(platform + "/binary.properties")) {
            if (in == null) {
                throw new GregorException("gregor's jar has no binary for this platform; install gregor_VERSION_"
                        + platform + ".jar, or set GREGOR_BINARY to a gregor executable");
            }
            Properties packed = new Properties();
            packed.load(in);
            Path path = userCache().resolve(Path.of("gregor", "java", packed.getProperty("sha256"), packed.getProperty("name")));
            extract(platform, packed, path);
            return path.toString();
        } catch (IOException e) {
            throw new GregorException("cannot extract gregor from its jar: " + e
                    + "; set XDG_CACHE_HOME to a private directory that allows writing and executing files", e);
        }
    }

    /**
     * Starts {@code gregor launch}. A child process that another thread has forked during the extraction briefly keeps the
     * file open for writing, and Linux does not execute such a file, so that error is retried.
     */
    static Process launch(String binary) {
        for (int attempt = 1; ; attempt++) {
            try {
                return new ProcessBuilder(binary, "launch").redirectErrorStream(true).start();
            } catch (IOException e) {
                if (attempt == LAUNCH_ATTEMPTS || !TEXT_FILE_BUSY.matcher(e.toString()).find()) {
                    throw new GregorException(e.getMessage() + "; GREGOR_BINARY chooses another gregor executable", e);
                }
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
            }
        }
    }

    /** Copies the executable to a path unless it is there. The temporary name is fixed, so a killed run's file is reused. */
    private static void extract(String platform, Properties packed, Path path) throws IOException {
        long size = Long.parseLong(packed.getProperty("size"));
        if (isUsable(path, size)) {
            return;
        }
        createPrivateDirectories(path.getParent());
        synchronized (EXTRACTION) {
            try (FileChannel lock = FileChannel.open(path.resolveSibling("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
                lock.lock();
                if (isUsable(path, size)) {
                    return;
                }
                File partial = path.resolveSibling("partial").toFile();
                try (InputStream in = open(platform, packed); FileOutputStream out = new FileOutputStream(partial)) {
                    in.skipNBytes(Long.parseLong(packed.getProperty("offset", "0")));
                    // The archive's own checksum is at its end, which is not read.
                    if (!copy(in, out, size).equals(packed.getProperty("sha256"))) {
                        throw new GregorException("the executable in gregor's jar is corrupt; download or build the jar again");
                    }
                    out.getFD().sync();
                }
                if (!partial.setExecutable(true) || !partial.canExecute()) {
                    throw new IOException(partial + " cannot be made executable");
                }
                Files.move(partial.toPath(), path, StandardCopyOption.ATOMIC_MOVE);
            }
        }
    }

    /** Opens the executable, or the uncompressed contents of its archive. */
    private static InputStream open(String platform, Properties packed) throws IOException {
        String archive = packed.getProperty("archive");
        if (archive == null) {
            return Binary.class.getResourceAsStream(platform + "/" + packed.getProperty("name"));
        }
        try {
            // The library is found by name, because the jars for one platform run without it.
            return Class.forName("org.tukaani.xz.XZInputStream").asSubclass(InputStream.class)
                    .getConstructor(InputStream.class).newInstance(Binary.class.getResourceAsStream(archive));
        } catch (InvocationTargetException e) {
            throw new IOException(e.getCause());
        } catch (ReflectiveOperationException e) {
            throw new GregorException("gregor's jar for all platforms needs its dependency org.tukaani:xz on the class path", e);
        }
    }

    /** Copies up to a number of bytes, and returns their SHA-256. */
    private static String copy(InputStream in, OutputStream out, long size) throws IOException {
        MessageDigest digest;
        try {
            digest = MessageDigest.getInstance("SHA-256");
        } catch (NoSuchAlgorithmException e) {
            throw new IllegalStateException("every JVM must have SHA-256", e);
        }
        for (long left = size; left > 0; left -= COPY_BYTES) {
            byte[] chunk = in.readNBytes((int) Math.min(left, COPY_BYTES));
            digest.update(chunk);
            out.write(chunk);
        }
        return HexFormat.of().formatHex(digest.digest());
    }

    private static boolean isUsable(Path path, long size) {
        return path.toFile().length() == size && Files.isExecutable(path);
    }

    private static void createPrivateDirectories(Path path) throws IOException {
        if (path.getFileSystem().supportedFileAttributeViews().contains("posix")) {
            Files.createDirectories(path, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
        } else {
            Files.createDirectories(path);
        }
    }

    private static Path userCache() throws IOException {
        Map<String, String> environment = System.getenv();
        String inHome = os().equals("darwin") ? "Library/Caches" : ".cache";
        Path[] candidates = {
            Path.of(environment.getOrDefault("XDG_CACHE_HOME", "")),
            os().equals("windows")
                    ? Path.of(environment.getOrDefault("LOCALAPPDATA", ""))
                    : Path.of(environment.getOrDefault("HOME", ""), inHome),
            Path.of(System.getProperty("user.home"), inHome),
        };
        for (Path candidate : candidates) {
            if (candidate.isAbsolute()) {
                return candidate;
            }
        }
        throw new IOException("the user has no home directory");
    }

    /** Returns Go's name of the operating system. */
    private static String os() {
        String name = System.getProperty("os.name").toLowerCase(Locale.ROOT).split(" ")[0];
        return name.equals("mac") ? "darwin" : name;
    }

    /** Returns Go's name of the architecture. */
    private static String arch() {
        String name = System.getProperty("os.arch");
        return Map.of("x86_64", "amd64", "aarch64", "arm64").getOrDefault(name, name);
    }
}
