package launch

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/gregor-kafka/gregor"
)

// Announce writes the lines of Kafka's log for which Testcontainers modules and scripts wait. Call it once, when the node
// serves. Some of them count the lines, so each appears as often as in Kafka. The lines are in the format of the log,
// and do not depend on its level.
func Announce(out io.Writer, format string, b *gregor.Broker) {
	logger := slog.New(newHandler(out, slog.LevelInfo, format))
	id := b.NodeID()
	if b.ServesClients() {
		logger.Info(fmt.Sprintf("[BrokerLifecycleManager id=%d] The broker has been unfenced. Transitioning from RECOVERY to RUNNING.", id))
		logger.Info(fmt.Sprintf("[KafkaServer id=%d] started (kafka.server.KafkaServer)", id))
	}
	logger.Info(fmt.Sprintf("[KafkaRaftServer nodeId=%d] Kafka Server started (kafka.server.KafkaRaftServer)", id), "nodeId", id)
}
