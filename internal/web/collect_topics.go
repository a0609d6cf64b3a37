package web

import (
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
)

const topicMetrics = "kafka_server_brokertopicmetrics_"

// topicFamilies are Kafka's BrokerTopicMetrics. Each has one sample per topic, and one without labels for the total,
// which includes deleted topics.
var topicFamilies = [replica.NumTopicStats]*metrics.Family{
	replica.MessagesIn: counter(topicMetrics+"messagesin_total", "Records appended.", "topic"),
	replica.BytesIn:    counter(topicMetrics+"bytesin_total", "Bytes appended.", "topic"),
	replica.BytesOut: counter(topicMetrics+"bytesout_total",
		"Bytes of records sent to consumers.", "topic"),
	replica.BytesRejected: counter(topicMetrics+"bytesrejected_total",
		"Bytes of produced record sets that were rejected as too large.", "topic"),
	replica.ProduceRequests: counter(topicMetrics+"totalproducerequests_total",
		"Produce requests, counted once per partition.", "topic"),
	replica.FailedProduceRequests: counter(topicMetrics+"failedproducerequests_total",
		"Failed produce requests, counted once per partition.", "topic"),
	replica.FetchRequests: counter(topicMetrics+"totalfetchrequests_total",
		"Fetch requests, counted once per partition.", "topic"),
	replica.FailedFetchRequests: counter(topicMetrics+"failedfetchrequests_total",
		"Failed fetch requests, counted once per partition.", "topic"),
	replica.ProduceConversions: counter(topicMetrics+"producemessageconversions_total",
		"Produced record sets that were converted to the topic's message format.", "topic"),
	replica.FetchConversions: counter(topicMetrics+"fetchmessageconversions_total",
		"Fetched batches that were down-converted for old clients.", "topic"),
	replica.InvalidMagic: counter(topicMetrics+"invalidmagicnumberrecords_total",
		"Produced record sets rejected because the request version does not allow their message format.", "topic"),
	replica.InvalidCRC: counter(topicMetrics+"invalidmessagecrcrecords_total",
		"Produced record sets rejected as corrupt.", "topic"),
	replica.InvalidOffsetOrSequence: counter(topicMetrics+"invalidoffsetorsequencerecords_total",
		"Produced record sets rejected by another record or producer check, such as of offsets or sequence numbers.", "topic"),
	replica.ShareFetchRequests: counter(topicMetrics+"totalsharefetchrequests_total",
		"ShareFetch requests, counted once per partition.", "topic"),
	replica.FailedShareFetchRequests: counter(topicMetrics+"failedsharefetchrequests_total",
		"Failed ShareFetch requests, counted once per partition.", "topic"),
	replica.ShareAcknowledgeRequests: counter(topicMetrics+"totalshareacknowledgementrequests_total",
		"Requests that acknowledge records of a share group, counted once per partition.", "topic"),
	replica.FailedShareAcknowledgeRequests: counter(topicMetrics+"failedshareacknowledgementrequests_total",
		"Failed acknowledgements of a share group's records, counted once per request and partition.", "topic"),
	replica.RemoteFetchRequests: counter(topicMetrics+"remotefetchrequests_total",
		"Reads from tiered storage that returned records or failed.", "topic"),
	replica.RemoteFetchBytes: counter(topicMetrics+"remotefetchbytes_total",
		"Bytes of records that were read from tiered storage for consumers.", "topic"),
	replica.RemoteFetchErrors: counter(topicMetrics+"remotefetcherrors_total", "Failed reads from tiered storage.", "topic"),
}

func writeTopics(w *metrics.Writer, sum *replica.TopicStats, topics []*replica.Topic) {
	for stat, f := range topicFamilies {
		w.Begin(f)
		w.Int(sum[stat].Load())
		for _, t := range topics {
			w.Int(t.Total(replica.TopicStat(stat)), t.Name)
		}
	}
}
