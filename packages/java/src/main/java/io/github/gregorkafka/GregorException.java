package io.github.gregorkafka;

/** Reports that gregor could not be started, or that a request to a cluster has failed. */
public final class GregorException extends RuntimeException {
    private static final long serialVersionUID = 1L;

    GregorException(String message) {
        super(message);
    }

    GregorException(String message, Throwable cause) {
        super(message, cause);
    }
}
