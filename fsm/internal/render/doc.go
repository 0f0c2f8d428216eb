// Package render builds payloads and descriptions from the rows of State: expression scopes, the outputs of joins and
// loops, the inputs of internal jobs, descriptions of executions and tasks, and search subjects.
//
// The outputs of joins and loops are assembled when they are read, and are never stored. Payloads are returned
// unmasked, except by the search subjects. A View must therefore pass them through Masked, which returns MaskedJSON.
//
// The packages dispatch, flow, function and repair call it while an entry is applied, and view, explain and archive
// call it to read. Template evaluation spends the entry's work budget, ChildPlan may store a plan, and KeepMaskedFields
// changes an execution. The functions that only describe rows change nothing.
//
// Start reading at Evaluate for templates, DataValue for payloads, and WorkflowJSON for a complete execution.
package render
