package conductor

import (
	"io"

	"github.com/pawlhq/pawl/fsm"
)

// WriteDocument writes an archived execution in the format of GET /workflow/{workflowId}, on one line. It encodes one
// task at a time.
func WriteDocument(w io.Writer, v fsm.View, k *fsm.Kept) (err error) {
	defer fsm.CatchLost(&err)
	shelf := v.Shelf()
	if err := shelf.Lay(k); err != nil {
		return err
	}
	v = shelf.View()
	e, _ := v.Execution(k.Exec)
	return long{v, e}.write(w)
}
