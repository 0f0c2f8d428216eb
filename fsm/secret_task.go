package fsm

// HasSecrets reports whether any secret is stored.
func (v View) HasSecrets() bool {
	for range v.Secrets() {
		return true
	}
	return false
}

// OpenTaskID returns the id of the task that an UpdateTask with this reference name would update.
func (v View) OpenTaskID(exec ExecID, ref string) (TaskID, bool) {
	t, rej := v.s().taskToUpdate(&UpdateTask{Exec: exec, Ref: ref})
	if rej != nil {
		return TaskID{}, false
	}
	return t.id, true
}

// TaskSecrets returns the values of the secrets that a task's worker receives in its input and
// runtime metadata. open decrypts a secret, as for Complete. The values must not be stored.
func (v View) TaskSecrets(id TaskID, open func(name, sealed string) (string, error)) (values []string, found bool, err error) {
	s := v.s()
	t, ok := s.findTask(id)
	if !ok {
		return nil, false, nil
	}
	e := s.execOf(t)
	n := s.nodeOf(e, t.node)
	l := Leased{Task: id, Input: s.fullInput(e.id, inputOfTask(e, t, n)).bytes(), Wants: s.typeOf(n).RuntimeMetadata}
	if !l.NeedsSettings() {
		return nil, true, nil
	}
	_, err = v.Complete(l, func(name, sealed string) (string, error) {
		value, err := open(name, sealed)
		values = append(values, value)
		return value, err
	})
	return values, true, err
}
