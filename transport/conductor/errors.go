package conductor

import (
	"net/http"
	"strconv"

	"github.com/pawlhq/pawl/fsm"
	"github.com/pawlhq/pawl/fsm/def"
)

// ErrorBody is what a client is told of a request that was not done.
type ErrorBody struct {
	Status           int               `json:"status"`
	Code             string            `json:"code,omitempty"`
	Error            string            `json:"error,omitempty"` // INVALID_TOKEN, EXPIRED_TOKEN or ACCESS_DENIED
	Message          string            `json:"message"`
	Instance         string            `json:"instance"`
	Retryable        bool              `json:"retryable"`
	ValidationErrors []ValidationError `json:"validationErrors,omitempty"`
	Metadata         map[string]string `json:"metadata,omitempty"`
}

// ValidationError is one thing wrong with what was sent.
type ValidationError struct {
	Path         string `json:"path"`
	Message      string `json:"message"`
	InvalidValue string `json:"invalidValue,omitempty"`
}

// validation is what Conductor says above a list of problems.
const validation = "Validation failed, check below errors for detail."

// refusal is an answer of the API itself: the machine was not asked.
type refusal struct {
	status  int
	message string
	allow   string // methods of the path, for 405
}

func (r *refusal) Error() string { return r.message }

func badRequest(message string) error {
	return &refusal{status: http.StatusBadRequest, message: message}
}

func notFound(message string) error { return &refusal{status: http.StatusNotFound, message: message} }

// absent refuses what there is not, and says what to use instead.
func absent(message string) error {
	return &refusal{status: http.StatusNotImplemented, message: message}
}

// problems refuses a request for several things at once.
func problems(list []fsm.Problem) error {
	return &fsm.Rejection{Code: fsm.Malformed, Message: validation, Problems: list}
}

// within says of problems in which element of a list they are, when it has several.
func within(element, of int, found []def.Problem) []def.Problem {
	if of > 1 {
		for i := range found {
			found[i].Path = "[" + strconv.Itoa(element) + "]." + found[i].Path
		}
	}
	return found
}

// isAccessRefusal reports whether an error refuses the caller's credential or permission.
func (a *API) isAccessRefusal(err error) bool { return err != nil && a.deps.Describe(err).Name != "" }

// failure gives the answer to a request that failed, and the headers that go with it.
func (a *API) failure(err error) (ErrorBody, http.Header) {
	body, header := ErrorBody{Instance: a.deps.Node()}, http.Header{}
	if r, ok := err.(*refusal); ok { //nolint:errorlint // made here and never wrapped
		body.Status, body.Message = r.status, r.message
		if r.allow != "" {
			header.Set("Allow", r.allow)
		}
		return body, header
	}
	f := a.deps.Describe(err)
	body.Status, body.Code, body.Message, body.Retryable = f.Status, f.Code, f.Message, f.RetryAfter > 0
	body.Error = f.Name
	if f.RetryAfter > 0 {
		header.Set("Retry-After", strconv.FormatInt(int64(f.RetryAfter+999)/1000, 10))
	}
	if r := f.Rejection; r != nil && r.Conductor != "" {
		body.Message = r.Conductor
	}
	if r := f.Rejection; r != nil && len(r.Problems) > 0 {
		if r.Code != fsm.NotMigratable && r.Code != fsm.AlreadyExists { // else what was sent is right
			body.Message = validation
		}
		for _, p := range r.Problems {
			body.ValidationErrors = append(body.ValidationErrors, ValidationError{Path: p.Path, Message: def.Problem(p).LegacyMessage()})
		}
	}
	return body, header
}
