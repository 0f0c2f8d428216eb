package model

// Keys models the idempotency keys of the requests to one function. It finds the holder of a key by scanning all requests.
type Keys struct {
	Strict   bool // the function is strict
	Open     bool // the function has an open execution
	Requests []*KeyedRequest
}

// KeyedRequest is a request that has an execution.
type KeyedRequest struct {
	Key, Body string
	// State is "pending", "answered", "canceled" or "refused". Only Pawl refuses a request; the code's rejection is an answer.
	State string
	// Repeated means that a sender has repeated the key with another body.
	Repeated bool
}

// Send returns the request whose outcome the sender gets, and "new", "same", "ignored" or "refused".
func (k *Keys) Send(key, body string) (*KeyedRequest, string) {
	r := k.holder(key)
	switch {
	case r == nil:
		r = &KeyedRequest{Key: key, Body: body}
		k.Requests = append(k.Requests, r)
		k.deliver(r)
		return r, "new"
	case r.Body == body:
		return r, "same"
	}
	if r.Repeated = true; k.Strict {
		return r, "refused"
	}
	return r, "ignored"
}

// Retry delivers a refused request again, and reports whether that was allowed.
func (k *Keys) Retry(r *KeyedRequest) bool {
	if k.holder(r.Key) != nil {
		return false
	}
	k.deliver(r)
	return true
}

// Close ends the function, which has not read its pending requests.
func (k *Keys) Close() {
	k.Open = false
	for _, r := range k.Requests {
		if r.State == "pending" {
			r.State = "refused"
		}
	}
}

func (k *Keys) deliver(r *KeyedRequest) {
	if r.State = "refused"; k.Open {
		r.State = "pending"
	}
}

func (k *Keys) holder(key string) *KeyedRequest {
	for _, r := range k.Requests {
		if r.Key == key && r.State != "refused" {
			return r
		}
	}
	return nil
}
