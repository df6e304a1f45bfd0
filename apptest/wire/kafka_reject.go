package wire

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"mailproof/harness/proxybase"
)

// reject replaces the Produce that k.up holds by a request that changes nothing, and returns what the client gets
// in place of the response to that. So the responses keep their order. As after a real refusal, the broker has not
// counted the sequence numbers of an idempotent producer.
//
// The error is one that clients hand to the application without a retry. It is not about the record, which an
// application would be right to give up.
func (k *kafka) reject(call proxybase.KafkaCall, request *kmsg.ProduceRequest) []byte {
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("mailproof"))
	k.up.replace(formatter.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), int32(call.ID)))

	response := kmsg.NewPtrProduceResponse()
	response.Version = call.Version
	for _, t := range request.Topics {
		topic := kmsg.ProduceResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for _, p := range t.Partitions {
			partition := kmsg.NewProduceResponseTopicPartition()
			partition.Partition = p.Partition
			partition.BaseOffset = -1
			partition.ErrorCode = kerr.TopicAuthorizationFailed.Code
			partition.ErrorMessage = new(failure)
			topic.Partitions = append(topic.Partitions, partition)
		}
		response.Topics = append(response.Topics, topic)
	}
	return call.Encode(response)
}
