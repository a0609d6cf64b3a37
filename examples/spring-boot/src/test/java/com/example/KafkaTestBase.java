package com.example;

import io.github.gregorkafka.GregorCluster;
import io.github.gregorkafka.GregorExtension;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Import;

@SpringBootTest
@Import(GregorConfiguration.class)
abstract class KafkaTestBase {
    @Autowired
    GregorCluster gregor;

    @RegisterExtension
    final GregorExtension logOnFailure = GregorExtension.watching(() -> gregor);
}
