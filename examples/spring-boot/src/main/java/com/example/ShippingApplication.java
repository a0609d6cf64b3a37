package com.example;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;

/** Turns each order into a shipment. */
@SpringBootApplication
public class ShippingApplication {
    private final BlockingQueue<String> shipments = new LinkedBlockingQueue<>();
    private final String carrier;

    ShippingApplication(@Value("${shipping.carrier}") String carrier) {
        this.carrier = carrier;
    }

    public static void main(String[] args) {
        SpringApplication.run(ShippingApplication.class, args);
    }

    @KafkaListener(topics = "orders")
    void ship(String order) {
        shipments.add(order + " by " + carrier);
    }

    BlockingQueue<String> shipments() {
        return shipments;
    }
}
