"""The exception of this package."""


class GregorError(Exception):
    """gregor could not be started, or could not carry out a request."""
