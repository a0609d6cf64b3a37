package com.example;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.kafka.core.KafkaTemplate;

/** Shares a cached context, and therefore a cluster, with BookTest. */
class RestartTest extends KafkaTestBase {
    @Test
    void shipsAfterARestart(@Autowired KafkaTemplate<String, String> kafka, @Autowired ShippingApplication application) throws Exception {
        gregor.restart();
        kafka.send("orders", "one lamp").get();
        assertEquals("one lamp by mail", application.shipments().poll(90, SECONDS));
    }
}
