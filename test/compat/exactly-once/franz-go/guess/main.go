// guess HOST:PORT prints the release of Kafka that franz-go takes a broker for. Redpanda Console, KMinion and kcl show this guess.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func main() {
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]))
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "guess", "1"
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(kversion.FromApiVersionsResponse(response).VersionGuess())
}
