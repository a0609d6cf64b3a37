package io.github.gregorkafka;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.File;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.util.List;

/** Reads a cluster's log. It avoids NIO's channels, because they fail in the thread of a test that has timed out. */
final class LogFile {
    private static final int TAIL_LINES = 200;
    private static final int TAIL_BYTES = 256 << 10;

    private final File file;

    LogFile(String path) {
        file = new File(path);
    }

    long size() {
        return file.length();
    }

    String read(long position) {
        try (RandomAccessFile in = new RandomAccessFile(file, "r")) {
            byte[] bytes = new byte[Math.toIntExact(Math.max(0, in.length() - position))];
            in.seek(position);
            in.readFully(bytes);
            return new String(bytes, UTF_8);
        } catch (IOException e) {
            throw new GregorException("cannot read the log, which is removed with its cluster: " + e.getMessage(), e);
        }
    }

    /** Returns the last lines after a position, or those of the whole log if it ends there. */
    String tail(long position) {
        long size = size();
        List<String> lines = List.of(read(Math.max(size > position ? position : 0, size - TAIL_BYTES)).split("\n"));
        return String.join(System.lineSeparator(), lines.subList(Math.max(0, lines.size() - TAIL_LINES), lines.size()));
    }
}
