package tracing

import (
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// The field numbers of the messages in responses.
const (
	responsePartialSuccess          = 1 // ExportTraceServiceResponse
	partialRejected, partialMessage = 1, 2
	statusMessage                   = 2 // google.rpc.Status
	retryInfoDelay                  = 1 // google.rpc.RetryInfo
	durationSeconds                 = 1
)

// maxMessage bounds the text of a receiver that is repeated in logs and checks.
const maxMessage = 300

// partialFailure reads a successful response, and returns nil unless it reports rejected spans. The specification
// forbids a retry in that case.
func partialFailure(response []byte) *failure {
	partial, _ := field(response, responsePartialSuccess)
	_, rejected := field(partial, partialRejected)
	if rejected == 0 {
		return nil
	}
	message, _ := field(partial, partialMessage)
	return &failure{err: fmt.Errorf("the receiver rejected %d spans: %q", rejected, shortened(string(message))), rejected: rejected}
}

// statusFailure describes an HTTP error, whose body may be a google.rpc.Status.
func statusFailure(code int, body []byte) error {
	if message, _ := field(body, statusMessage); len(message) > 0 {
		return fmt.Errorf("the receiver returned %d %s: %q", code, http.StatusText(code), shortened(string(message)))
	}
	return fmt.Errorf("the receiver returned %d %s", code, http.StatusText(code))
}

// retryDelay reads a google.rpc.RetryInfo, in whole seconds.
func retryDelay(info []byte) time.Duration {
	delay, _ := field(info, retryInfoDelay)
	_, seconds := field(delay, durationSeconds)
	return time.Duration(min(seconds, uint64(maxRetryAfter/time.Second))) * time.Second
}

// field returns the contents or the value of a field. Both are zero if it is missing or the message is malformed.
func field(message []byte, number protowire.Number) (contents []byte, value uint64) {
	for len(message) > 0 {
		found, kind, length := protowire.ConsumeField(message)
		if length < 0 {
			break
		}
		_, _, tag := protowire.ConsumeTag(message)
		switch {
		case found == number && kind == protowire.BytesType:
			contents, _ = protowire.ConsumeBytes(message[tag:])
		case found == number && kind == protowire.VarintType:
			value, _ = protowire.ConsumeVarint(message[tag:])
		}
		message = message[length:]
	}
	return contents, value
}

func shortened(text string) string { return validText(text[:min(len(text), maxMessage)]) }
