// Produce, group and admin tests with sarama. The broker is $VARVE_BROKER.
package client

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/Shopify/sarama"
)

var brokers = []string{os.Getenv("VARVE_BROKER")}

func newConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.V2_1_0_0
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Idempotent = true
	config.Net.MaxOpenRequests = 1
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Group.Heartbeat.Interval = 100 * time.Millisecond
	return config
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for", what)
		}
	}
}

func value(number int) string { return fmt.Sprint("record ", number, strings.Repeat(".", 50)) }

func produce(t *testing.T, config *sarama.Config, topic string, count int) {
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(t, err)
	for number := 0; number < count; number++ {
		text := sarama.StringEncoder(value(number))
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Key: text, Value: text})
		check(t, err)
	}
	check(t, producer.Close())
}

func newAdmin(t *testing.T) sarama.ClusterAdmin {
	admin, err := sarama.NewClusterAdmin(brokers, newConfig())
	check(t, err)
	t.Cleanup(func() { admin.Close() })
	return admin
}

// This version of sarama sends zstd in a Produce version that does not allow it.
func TestCodecs(t *testing.T) {
	for _, codec := range []sarama.CompressionCodec{sarama.CompressionNone, sarama.CompressionGZIP,
		sarama.CompressionSnappy, sarama.CompressionLZ4} {
		config := newConfig()
		config.Producer.Compression = codec
		produce(t, config, codec.String(), 20)
		consumer, err := sarama.NewConsumer(brokers, config)
		check(t, err)
		partition, err := consumer.ConsumePartition(codec.String(), 0, sarama.OffsetOldest)
		check(t, err)
		for number := 0; number < 20; number++ {
			if message := <-partition.Messages(); string(message.Value) != value(number) {
				t.Fatalf("%v: record %d is %q", codec, number, message.Value)
			}
		}
		check(t, partition.Close())
		check(t, consumer.Close())
	}
}

type member struct{ partitions, records atomic.Int32 }

func (m *member) Setup(session sarama.ConsumerGroupSession) error {
	m.partitions.Store(int32(len(session.Claims()["shared"])))
	return nil
}

func (m *member) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		m.records.Add(1)
	}
	return nil
}

func TestGroup(t *testing.T) {
	admin := newAdmin(t)
	check(t, admin.CreateTopic("shared", &sarama.TopicDetail{NumPartitions: 4, ReplicationFactor: 1}, false))
	running, stop := context.WithCancel(context.Background())
	defer stop()
	members := []*member{{}, {}}
	for _, one := range members {
		group, err := sarama.NewConsumerGroup(brokers, "group", newConfig())
		check(t, err)
		go func(handler *member) {
			defer group.Close()
			for running.Err() == nil {
				group.Consume(running, []string{"shared"}, handler)
			}
		}(one)
	}
	until(t, "equal shares", func() bool {
		return members[0].partitions.Load() == 2 && members[1].partitions.Load() == 2
	})
	produce(t, newConfig(), "shared", 40)
	until(t, "committed offsets", func() bool {
		response, err := admin.ListConsumerGroupOffsets("group", map[string][]int32{"shared": {0, 1, 2, 3}})
		check(t, err)
		sum := int64(0)
		for _, block := range response.Blocks["shared"] {
			sum += block.Offset
		}
		return sum == 40
	})
	if count := members[0].records.Load() + members[1].records.Load(); count != 40 {
		t.Fatal("records consumed:", count)
	}
	groups, err := admin.DescribeConsumerGroups([]string{"group"})
	check(t, err)
	if groups[0].State != "Stable" || len(groups[0].Members) != 2 {
		t.Fatalf("the group is %+v", groups[0])
	}
}

func TestAdmin(t *testing.T) {
	admin := newAdmin(t)
	detail := &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}
	check(t, admin.CreateTopic("administered", detail, false))
	if admin.CreateTopic("administered", detail, false) == nil {
		t.Fatal("a topic was created twice")
	}
	produce(t, newConfig(), "administered", 5)
	check(t, admin.DeleteRecords("administered", map[int32]int64{0: 3}))
	check(t, admin.CreatePartitions("administered", 3, nil, false))
	retention := "60000"
	settings := map[string]*string{"retention.ms": &retention}
	check(t, admin.AlterConfig(sarama.TopicResource, "administered", settings, false))
	topics, err := admin.ListTopics()
	check(t, err)
	if topic := topics["administered"]; topic.NumPartitions != 3 || *topic.ConfigEntries["retention.ms"] != retention {
		t.Fatalf("the topic is %+v", topic)
	}

	client, err := sarama.NewClient(brokers, newConfig())
	check(t, err)
	defer client.Close()
	if start, err := client.GetOffset("administered", 0, sarama.OffsetOldest); err != nil || start != 3 {
		t.Fatal("the start offset is", start, err)
	}
	check(t, admin.DeleteTopic("administered"))
	topics, err = admin.ListTopics()
	check(t, err)
	if _, exists := topics["administered"]; exists {
		t.Fatal("the topic was not deleted")
	}
}
