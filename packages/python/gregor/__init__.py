"""A Kafka broker or cluster for tests, run by the gregor binary in this package."""
