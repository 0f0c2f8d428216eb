package backup

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
)

// firstLine is the first line of the output of Write. The Encryptor never reaches a backup file, unless a
// client of an older version saves the backup in plaintext.
type firstLine struct {
	Info
	Encryptor *Encryptor `json:"encryptor,omitempty"`
}

// Save turns the output of Write into a backup file: it compresses the stream, and encrypts it if the
// node has a cluster key. After an error the file is unfinished, so that nobody mistakes it for a backup.
func Save(file io.Writer, stream io.Reader) error {
	r := bufio.NewReaderSize(stream, maxInfoBytes)
	first, err := readFirstLine(r)
	if err != nil {
		return err
	}
	return first.save(file, io.Discard, r)
}

// SaveVerified is Save, and loads the backup at the same time, for which it needs no key. It may return a
// backup along with an error.
func SaveVerified(file io.Writer, stream io.Reader) (*Backup, error) {
	r := bufio.NewReaderSize(stream, maxInfoBytes)
	first, err := readFirstLine(r)
	if err != nil {
		return nil, err
	}
	compressed, tee := io.Pipe()
	saved := make(chan error, 1)
	go func() {
		err := first.save(file, tee, r)
		tee.CloseWithError(err)
		saved <- err
	}()
	b, err := Read(compressed, Keys{})
	compressed.Close()
	if failed := <-saved; failed != nil && !errors.Is(failed, io.ErrClosedPipe) {
		return b, failed
	}
	if err != nil {
		return nil, err
	}
	b.encryption = first.Encryptor.label()
	return b, b.Incomplete()
}

func readFirstLine(r *bufio.Reader) (first firstLine, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull) {
		return first, err
	}
	if err != nil || json.Unmarshal(line, &first) != nil {
		return first, errors.New("the node sent no backup")
	}
	return first, nil
}

// save writes the backup file, and a copy without encryption to tee.
func (f firstLine) save(file, tee io.Writer, rest io.Reader) error {
	return f.Encryptor.encryptTo(file, func(w io.Writer) error {
		z := gzip.NewWriter(io.MultiWriter(w, tee))
		if err := json.NewEncoder(z).Encode(f.Info); err != nil {
			return err
		}
		if _, err := io.Copy(z, rest); err != nil {
			return err
		}
		return z.Close()
	})
}
