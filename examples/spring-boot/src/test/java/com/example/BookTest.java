package com.example;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.kafka.core.KafkaTemplate;

class BookTest extends KafkaTestBase {
    @Test
    void shipsABook(@Autowired KafkaTemplate<String, String> kafka, @Autowired ShippingApplication application) throws Exception {
        kafka.send("orders", "one book").get();
        assertEquals("one book by mail", application.shipments().poll(90, SECONDS));
    }
}
