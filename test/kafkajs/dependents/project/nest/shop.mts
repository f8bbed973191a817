import "reflect-metadata";
import { Controller, Inject, Injectable, Module, type OnModuleInit } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import {
  ClientKafka,
  ClientsModule,
  Ctx,
  EventPattern,
  KafkaContext,
  type KafkaOptions,
  KafkaRetriableException,
  MessagePattern,
  Payload,
  RpcException,
  Transport,
} from "@nestjs/microservices";
import {
  CompressionTypes,
  type Consumer,
  type KafkaConfig,
  type KafkaMessage,
  logLevel,
  Partitioners,
  type Producer,
  type ProducerConfig,
} from "kafkajs";
import { lastValueFrom } from "rxjs";

const prefix = process.env.PREFIX;

function transportOf(group: string): KafkaOptions {
  const client: KafkaConfig = { brokers: `${process.env.BROKERS}`.split(","), logLevel: logLevel.WARN };
  const consumer = { groupId: prefix + group, maxWaitTimeInMs: 100, heartbeatInterval: 200 };
  const producer: ProducerConfig = { createPartitioner: Partitioners.LegacyPartitioner };
  const options = { client, consumer, producer, subscribe: { fromBeginning: true }, send: { compression: CompressionTypes.GZIP } };
  return { transport: Transport.KAFKA, options };
}

@Controller()
export class Warehouse {
  readonly shipped: string[] = [];
  private hasFailed = false;

  @MessagePattern(`${prefix}price`)
  price(@Payload() { count }: { count: number }) {
    if (count < 0) throw new RpcException("The count is negative");
    return { cents: count * 250 };
  }

  @EventPattern<string>(`${prefix}ordered`)
  async ship(@Payload() { item }: { item: string }, @Ctx() context: KafkaContext) {
    if (!this.hasFailed) {
      this.hasFailed = true;
      throw new KafkaRetriableException("The first attempt fails");
    }
    const { key, headers, offset }: KafkaMessage = context.getMessage();
    const consumer: Consumer = context.getConsumer();
    await context.getHeartbeat()();
    await consumer.commitOffsets([{ topic: context.getTopic(), partition: context.getPartition(), offset: `${Number(offset) + 1}` }]);
    this.shipped.push(`${item} for ${key} by ${headers?.carrier}`);
  }
}

@Injectable()
export class Storefront implements OnModuleInit {
  constructor(
    @Inject("requests") readonly requests: ClientKafka,
    // It expects no replies, so its consumer runs without a subscription.
    @Inject("events") readonly events: ClientKafka,
  ) {}

  async onModuleInit(): Promise<Producer[]> {
    this.requests.subscribeToResponseOf(`${prefix}price`);
    return Promise.all([this.requests.connect(), this.events.connect()]);
  }

  price(count: number) {
    return lastValueFrom(this.requests.send(`${prefix}price`, { count }));
  }

  order(customer: string, item: string) {
    return lastValueFrom(this.events.emit(`${prefix}ordered`, { key: customer, value: { item }, headers: { carrier: "post" } }));
  }
}

@Module({ controllers: [Warehouse] })
class WarehouseModule {}

@Module({
  imports: [ClientsModule.registerAsync(["requests", "events"].map((name) => ({ name, useFactory: () => transportOf(name) })))],
  providers: [Storefront],
})
class StorefrontModule {}

export async function startWarehouse() {
  const app = await NestFactory.createMicroservice(WarehouseModule, transportOf("warehouse"));
  await app.listen();
  return app;
}

export function startStorefront() {
  return NestFactory.createApplicationContext(StorefrontModule);
}
