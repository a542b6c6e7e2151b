// Appends a record through gRPC, then prints the records that its group has not read yet.
//
// usage: java Client HOST:PORT TOPIC
//
// docs/broker/grpc.md shows how to generate the package varve.v1.
import com.google.protobuf.ByteString;
import io.grpc.ManagedChannel;
import io.grpc.netty.NettyChannelBuilder;
import java.util.concurrent.TimeUnit;
import varve.v1.BrokerGrpc;
import varve.v1.CommitOffsetsRequest;
import varve.v1.ConsumeRequest;
import varve.v1.ConsumeResponse;
import varve.v1.GroupOffset;
import varve.v1.ProduceRequest;
import varve.v1.Record;

public class Client {
  private static final String GROUP = "example";

  private static void run(BrokerGrpc.BrokerBlockingStub broker, String topic) {
    var greeting =
        Record.newBuilder()
            .setKey(ByteString.copyFromUtf8("greeting"))
            .setValue(ByteString.copyFromUtf8("hello from Java"));
    broker.produce(
        ProduceRequest.newBuilder().setTopic(topic).setPartition(0).addRecords(greeting).build());

    // The stream follows the partition until it is cancelled.
    var pages =
        broker.consumeStream(ConsumeRequest.newBuilder().setTopic(topic).setGroup(GROUP).build());
    ConsumeResponse page;
    do {
      page = pages.next();
      for (Record record : page.getRecordsList()) {
        System.out.printf(
            "%d %s %s%n",
            record.getOffset(), record.getKey().toStringUtf8(), record.getValue().toStringUtf8());
      }
      var position = GroupOffset.newBuilder().setTopic(topic).setOffset(page.getNextOffset());
      broker.commitOffsets(
          CommitOffsetsRequest.newBuilder().setGroup(GROUP).addOffsets(position).build());
    } while (page.getNextOffset() < page.getEndOffset());
  }

  public static void main(String[] arguments) {
    if (arguments.length != 2) {
      System.err.println("usage: java Client HOST:PORT TOPIC");
      System.exit(2);
    }
    ManagedChannel channel = NettyChannelBuilder.forTarget(arguments[0]).usePlaintext().build();
    try {
      run(BrokerGrpc.newBlockingStub(channel).withDeadlineAfter(2, TimeUnit.MINUTES), arguments[1]);
    } finally {
      channel.shutdownNow();
    }
  }
}
