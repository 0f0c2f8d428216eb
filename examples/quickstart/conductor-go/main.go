// Checkout is the worker of the workflow in checkout.json.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/conductor-sdk/conductor-go/sdk/client"
	"github.com/conductor-sdk/conductor-go/sdk/model"
	"github.com/conductor-sdk/conductor-go/sdk/worker"
)

func charge(t *model.Task) (any, error) {
	if t.RetryCount == 0 { // so that there is a retry to see
		return nil, errors.New("the bank does not answer")
	}
	return map[string]any{"payment": fmt.Sprint("paid-", t.InputData["order"])}, nil
}

func work(api *client.APIClient) (*worker.TaskRunner, error) {
	runner := worker.NewTaskRunnerWithApiClient(api)
	return runner, runner.StartWorker("charge", charge, 1, 100*time.Millisecond)
}

func main() {
	runner, err := work(client.NewAPIClientFromEnv()) // CONDUCTOR_SERVER_URL
	if err != nil {
		log.Fatal(err)
	}
	runner.WaitWorkers()
}
