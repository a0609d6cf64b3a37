"""client.py confluent-kafka|kafka-python produce|consume LIBRDKAFKA_PROPERTIES: a client, as logins.sh describes them."""
import itertools
import logging
import os
import re
import sys

env = os.environ
TOPIC, PRODUCES = env["TOPIC"], sys.argv[2] == "produce"
lines = (line.rstrip() for line in sys.stdin.buffer)


def fail(why):
    """From any thread; both libraries would go on trying."""
    print(why, file=sys.stderr, flush=True)
    os._exit(1)


def confluent_kafka():
    from confluent_kafka import Consumer, Producer

    def on_error(e):
        if re.search("SASL authentication error|SSL routines", e.str()):
            fail(e.str())

    config = dict((line.rstrip().split("=", 1) for line in open(sys.argv[3])), error_cb=on_error, log_level=0)
    if PRODUCES:
        p = Producer({**config, "enable.idempotence": True})
        for line in lines:
            p.produce(TOPIC, line, on_delivery=lambda e, _: e and fail(e.str()))
        sys.exit(p.flush())
    c = Consumer({**config, "group.id": TOPIC, "auto.offset.reset": "earliest"})
    c.subscribe([TOPIC])
    for _ in range(1000):
        print(c.poll().value().decode())
    c.close()


def kafka_python():
    from kafka import KafkaConsumer, KafkaProducer
    from kafka.net.sasl.oauth import AbstractTokenProvider
    from kafka.net.transport import KafkaSSLTransport, KafkaTCPTransport

    # It drops an answer that it reads together with the end of the connection, so it would tell a refusal by luck only, of Kafka too.
    for transport in KafkaSSLTransport, KafkaTCPTransport:
        def receive(self, inner=transport._sock_recv):
            data, error = inner(self)
            return data, None if data else error
        transport._sock_recv = receive

    class Token(AbstractTokenProvider):
        def token(self):
            return env["PASSWORD"]

    class Refusals(logging.Handler):
        def emit(self, record):
            if why := re.search(r"SaslAuthenticationFailed.*|\[SSL: .*", self.format(record)):
                fail(why[0])

    logging.getLogger("kafka").addHandler(Refusals(logging.WARNING))
    config = dict(
        bootstrap_servers=env["BROKER"], security_protocol=env["PROTOCOL"], ssl_cafile=env["CA"], ssl_certfile=env["CERT"], ssl_keyfile=env["CERT"],
        sasl_mechanism=env["MECHANISM"] or None, sasl_plain_username=env["LOGIN"], sasl_plain_password=env["PASSWORD"], sasl_oauth_token_provider=Token())
    if PRODUCES:
        p = KafkaProducer(linger_ms=20, **config)
        for sent in [p.send(TOPIC, line) for line in lines]:
            sent.get()
        return p.close()
    c = KafkaConsumer(TOPIC, group_id=TOPIC, auto_offset_reset="earliest", **config)
    for record in itertools.islice(c, 1000):
        print(record.value.decode())
    c.close()


{"confluent-kafka": confluent_kafka, "kafka-python": kafka_python}[sys.argv[1]]()
