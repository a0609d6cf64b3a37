package envconfig

import "testing"

func TestTyposOfGuardedKeys(t *testing.T) {
	var scenes []scene
	for name, hint := range map[string]string{
		"KAFKA_LOG_RETENSION_HOURS":    "did you mean KAFKA_LOG_RETENTION_HOURS?",
		"KAFKA_LOG__RETENTION_HOURS":   "did you mean KAFKA_LOG_RETENTION_HOURS?",
		"KAFKA_LOG_RETENTION_DAYS":     "did you mean KAFKA_LOG_RETENTION_HOURS, with a value in hours?",
		"KAFKA_RETENTION_MS":           "a topic key; did you mean KAFKA_LOG_RETENTION_MS?",
		"KAKFA_LOG_RETENTION_MS":       "did you mean KAFKA_LOG_RETENTION_MS?",
		"KAFKALOG_RETENTION_MS":        "did you mean KAFKA_LOG_RETENTION_MS?",
		"kafka.log.retention.ms":       "did you mean KAFKA_LOG_RETENTION_MS?",
		"KAFKA_CGF_LOG_RETENTION_MS":   "did you mean KAFKA_CFG_LOG_RETENTION_MS?",
		"KAFKA_CFG_MIN_INSYNC_REPLICA": "did you mean KAFKA_CFG_MIN_INSYNC_REPLICAS?",
		"KAFKA_SSL_KEY_PASWORD":        "did you mean KAFKA_SSL_KEY_PASSWORD?",
		"KAFKA_SSL_KEY_PASWORD_FILE":   "did you mean KAFKA_SSL_KEY_PASSWORD_FILE?",
		"KAFKA_SSL_TRUSTSTORE_FILNAME": "did you mean KAFKA_SSL_TRUSTSTORE_FILENAME?",

		"KAFKA_LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUT": "did you mean KAFKA_LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUTH?",
		"KAFKA_LISTENER_NAME_PLAINTXT_SSL_CLIENT_AUTH": "did you mean KAFKA_LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUTH?",
		"KAFKA_LISTNER_NAME_PLAINTEXT_SSL_CLIENT_AUTH": "did you mean KAFKA_LISTENER_NAME_PLAINTEXT_SSL_CLIENT_AUTH?",
	} {
		scenes = append(scenes, scene{name: name, env: name + "=hunter2", problems: []string{"error " + name + ": unknown variable (" + hint}})
	}
	checkScenes(t, append(scenes, scene{
		name: "variables with a purpose of their own",
		env: `KAFKA_LOG_RETENSION_HOURS= | KAFKA1_LOG_DIRS=a | KAFKA_2_LISTENERS=a | KAFKA_CLIENT_SSL_KEYSTORE_LOCATION=a | LOG_RETENTION_HOURS=1
			KAFKA_LISTENER_SERVICE_HOST=a | KAFKA_LISTENER_PORT=tcp://10.0.0.1:1 | KAFKA_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH=none`,
		problems: []string{
			"warning KAFKA1_LOG_DIRS", "warning KAFKA_2_LISTENERS", "warning KAFKA_CLIENT_SSL_KEYSTORE_LOCATION",
			"warning KAFKA_LISTENER_NAME_OTHER_SSL_CLIENT_AUTH",
		},
	}))
}
