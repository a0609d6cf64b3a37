package com.example;

import io.github.gregorkafka.GregorCluster;
import org.springframework.boot.test.context.TestConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.test.context.DynamicPropertyRegistrar;

@TestConfiguration
class GregorConfiguration {
    @Bean
    GregorCluster gregor() {
        return GregorCluster.builder().topic("orders").start();
    }

    @Bean
    DynamicPropertyRegistrar gregorProperties(GregorCluster gregor) {
        return properties -> properties.add("spring.kafka.bootstrap-servers", gregor::bootstrapServers);
    }
}
