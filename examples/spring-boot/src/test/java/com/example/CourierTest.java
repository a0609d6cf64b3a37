package com.example;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.test.context.TestPropertySource;

/** Other properties need another context, which has its own cluster. */
@TestPropertySource(properties = "shipping.carrier=courier")
class CourierTest extends KafkaTestBase {
    @Test
    void shipsByCourier(@Autowired KafkaTemplate<String, String> kafka, @Autowired ShippingApplication application) throws Exception {
        kafka.send("orders", "one cake").get();
        assertEquals("one cake by courier", application.shipments().poll(90, SECONDS));
    }
}
