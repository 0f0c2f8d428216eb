package conductor

import "github.com/pawlhq/pawl/fsm"

// Document returns an archived execution in the format of GET /workflow/{workflowId}, on one line.
func Document(v fsm.View, k *fsm.Kept) ([]byte, error) {
	shelf := v.Shelf()
	if err := shelf.Lay(k); err != nil {
		return nil, err
	}
	v = shelf.View()
	e, _ := v.Execution(k.Exec)
	return encode(showWorkflow(v, &e, true))
}
