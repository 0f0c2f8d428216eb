// Package serverless tests the waker and the handlers of all SDKs under real serverless runtimes, and checks their
// effects against a ledger. Run it with "make serverless".
package serverless
