package service

import (
	"net/http"
	"sync"

	"connectrpc.com/connect"

	"github.com/pawlhq/pawl/internal/apistub"
	"github.com/pawlhq/pawl/transport/internal/node"
	"github.com/pawlhq/pawl/transport/internal/worker"
)

// Constructor builds the handler of a Connect service, and returns it with its path prefix.
type Constructor func(...connect.HandlerOption) (prefix string, h http.Handler)

// constructorOf adapts a generated constructor. The returned function takes the implementation.
func constructorOf[T any](build func(T, ...connect.HandlerOption) (string, http.Handler)) func(T) Constructor {
	return func(implementation T) Constructor {
		return func(options ...connect.HandlerOption) (string, http.Handler) {
			return build(implementation, options...)
		}
	}
}

// All lists the Connect services. Each of their RPCs needs a row in the gate's operation table.
func All(n *node.Node, w *worker.Service) []Constructor {
	return []Constructor{
		constructorOf(apistub.NewDefinitionServiceHandler)(&definitions{n}),
		constructorOf(apistub.NewPolicyServiceHandler)(&policies{n}),
		constructorOf(apistub.NewEntityServiceHandler)(&entities{n}),
		constructorOf(apistub.NewBuildServiceHandler)(&builds{n}),
		constructorOf(apistub.NewExecutionServiceHandler)(&executions{n}),
		constructorOf(apistub.NewTaskServiceHandler)(&tasks{n}),
		constructorOf(apistub.NewWorkerServiceHandler)(w),
		constructorOf(apistub.NewFunctionServiceHandler)(&functions{n}),
		constructorOf(apistub.NewQueueServiceHandler)(&queues{n}),
		constructorOf(apistub.NewClusterServiceHandler)(&cluster{n, &failures{turn: make(chan struct{}, 1)}}),
		constructorOf(apistub.NewSettingServiceHandler)(&settings{n}),
		constructorOf(apistub.NewEventServiceHandler)(&handlers{n}),
		constructorOf(apistub.NewListenerServiceHandler)(&listeners{n}),
		constructorOf(apistub.NewSchemaServiceHandler)(&schemas{n}),
		constructorOf(apistub.NewScheduleServiceHandler)(&schedules{n}),
		constructorOf(apistub.NewIntegrationServiceHandler)(&integrations{n}),
		constructorOf(apistub.NewHumanServiceHandler)(&humans{n}),
		constructorOf(apistub.NewRetentionServiceHandler)(&retention{n}),
		constructorOf(apistub.NewAccessServiceHandler)(&accessService{n}),
		constructorOf(apistub.NewAuditServiceHandler)(&auditService{n}),
		constructorOf(apistub.NewProviderServiceHandler)(&providers{n}),
		constructorOf(apistub.NewNamespaceServiceHandler)(&namespaces{n}),
	}
}

// LazyHandler builds the handler at its first request. A service has one handler for each set of limits, and building
// all of them would be the most expensive part of starting an empty node.
func (build Constructor) LazyHandler(options ...connect.HandlerOption) http.Handler {
	handler := sync.OnceValue(func() http.Handler {
		_, h := build(options...)
		return h
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handler().ServeHTTP(w, r) })
}
