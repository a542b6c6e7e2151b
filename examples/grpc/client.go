// Appends a record through gRPC, then prints the records that its group has not read yet.
//
// usage: client HOST:PORT TOPIC
//
// docs/broker/grpc.md shows how to generate the package varve/v1.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"

	pb "varve/v1"
)

const group = "example"

func run(address, topic string) error {
	connection, err := grpc.Dial(address, grpc.WithInsecure())
	if err != nil {
		return err
	}
	defer connection.Close()
	broker := pb.NewBrokerClient(connection)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	partition := int32(0)
	greeting := &pb.Record{Key: []byte("greeting"), Value: []byte("hello from Go")}
	produce := &pb.ProduceRequest{Topic: topic, Partition: &partition, Records: []*pb.Record{greeting}}
	if _, err := broker.Produce(ctx, produce); err != nil {
		return err
	}

	// The stream follows the partition until it is cancelled.
	pages, err := broker.ConsumeStream(ctx, &pb.ConsumeRequest{Topic: topic, Group: group})
	if err != nil {
		return err
	}
	for {
		page, err := pages.Recv()
		if err != nil {
			return err
		}
		for _, record := range page.Records {
			fmt.Printf("%d %s %s\n", record.Offset, record.Key, record.Value)
		}
		position := &pb.GroupOffset{Topic: topic, Offset: page.NextOffset}
		commit := &pb.CommitOffsetsRequest{Group: group, Offsets: []*pb.GroupOffset{position}}
		if _, err := broker.CommitOffsets(ctx, commit); err != nil {
			return err
		}
		if page.NextOffset == page.EndOffset {
			return nil
		}
	}
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: client HOST:PORT TOPIC")
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}
