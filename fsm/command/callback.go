package command

import (
	"github.com/pawlhq/pawl/fsm/store"
	"github.com/pawlhq/pawl/fsm/types"
)

// IssueCallback adds a token to a callback, under the lease of a step of the same execution. Result.Task is the
// callback's first attempt. It succeeds even if the callback has ended, because a step may be repeated after that.
type IssueCallback struct {
	Task        types.TaskID
	Lease       Lease
	Ref, Handle string // Call.Ref and Call.Key of the callback
	TokenHash   string
}

func (c *IssueCallback) tasks() taskRefs { return taskRefs{ID: c.Task} }

func (c *IssueCallback) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Num(f, 2, &c.Lease)
	store.Str(f, 3, &c.Ref)
	store.Str(f, 4, &c.Handle)
	store.Str(f, 5, &c.TokenHash)
}

func (c *IssueCallback) validate() *Rejection {
	return FirstRejection(checkTask("task", c.Task), checkLease(c.Lease), CheckName("ref", c.Ref, true), CheckName("id", c.Handle, true),
		CheckName("token", c.TokenHash, true))
}

// CompleteCallback gives an open callback its body. The token is the sender's only credential. The command is rejected
// with Conflict unless the callback is open, or is completed with another body. The latter sets Result.Mismatch.
type CompleteCallback struct {
	Task      types.TaskID // as returned by IssueCallback
	TokenHash string
	Body      []byte // JSON object
}

func (c *CompleteCallback) tasks() taskRefs { return taskRefs{ID: c.Task} }
func (c *CompleteCallback) payloads() payloadRefs {
	return payloadRefs{first: &c.Body, Large: "body"}
}

func (c *CompleteCallback) fields(f *store.Codec) {
	TaskIDField(f, 1, &c.Task)
	store.Str(f, 2, &c.TokenHash)
	f.Bytes(3, &c.Body)
}

func (c *CompleteCallback) validate() *Rejection {
	if len(c.Body) > maxCallbackBody {
		return RejectTooLarge("body", len(c.Body), maxCallbackBody)
	}
	return FirstRejection(checkTask("task", c.Task), CheckName("token", c.TokenHash, true), checkObject("body", c.Body))
}

// maxCallbackBody leaves space for the escapes that the conversion of a text or a form to JSON adds.
const maxCallbackBody = 7 * MaxRequestPayload
