// Takes the steps of ../../v1/producers.ts with franz-go, limited to the versions of Kafka 3.9 and so to transactions v1.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

type step struct {
	Op        string
	Partition int32
	Value     string
	Offset    int64
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	ctx, name := context.Background(), os.Args[2]
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.TransactionalID(name), kgo.DefaultProduceTopic(name),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MaxVersions(kversion.V3_9_0()))
	must(err)
	defer client.Close()
	steps := json.NewDecoder(os.Stdin)
	for next := (step{}); steps.Decode(&next) == nil; fmt.Println("{}") {
		switch next.Op {
		case "begin":
			must(client.BeginTransaction())
		case "write":
			must(client.ProduceSync(ctx, &kgo.Record{Partition: next.Partition, Value: []byte(next.Value)}).FirstErr())
		case "offset":
			commitOffset(ctx, client, name, next.Offset)
		default:
			must(client.EndTransaction(ctx, next.Op == "commit"))
		}
	}
}

// Only group members have a method for this. It sends the same two requests, and leaves their retries to the client as well.
func commitOffset(ctx context.Context, client *kgo.Client, name string, offset int64) {
	id, epoch, err := client.ProducerID(ctx)
	must(err)
	add := kmsg.NewAddOffsetsToTxnRequest()
	add.TransactionalID, add.ProducerID, add.ProducerEpoch, add.Group = name, id, epoch, name+"-group"
	added := request(ctx, client, &add).(*kmsg.AddOffsetsToTxnResponse)
	must(kerr.ErrorForCode(added.ErrorCode))
	commit := kmsg.NewTxnOffsetCommitRequest()
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group = name, id, epoch, add.Group
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	committed := request(ctx, client, &commit).(*kmsg.TxnOffsetCommitResponse)
	must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
}

// The client does not retry a raw request if the coordinator that it remembers refuses the connection.
func request(ctx context.Context, client *kgo.Client, request kmsg.Request) kmsg.Response {
	for attempt := 1; ; attempt++ {
		response, err := client.Request(ctx, request)
		var failed *net.OpError
		if attempt == 5 || !errors.As(err, &failed) || failed.Op != "dial" {
			must(err)
			return response
		}
	}
}
