package render

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"sync"

	"sigs.k8s.io/yaml"
)

// maxConverted limits the outputs that a converter keeps, in bytes.
const maxConverted = 4 << 20

// A converter caches conversions between YAML and JSON. They are slow, and each step of a rollout
// reads and writes nearly the same documents.
type converter struct {
	convert func([]byte) ([]byte, error)

	mu      sync.Mutex // guards the fields below
	outputs map[[sha256.Size]byte][]byte
	size    int
}

var (
	toJSON = converter{convert: yaml.YAMLToJSON}
	toYAML = converter{convert: yaml.JSONToYAML}
)

func (c *converter) get(in []byte) (out []byte, err error) {
	key := sha256.Sum256(in)
	c.mu.Lock()
	defer c.mu.Unlock()
	if out, ok := c.outputs[key]; ok {
		return bytes.Clone(out), nil
	}

	if out, err = c.convert(in); err != nil {
		return nil, err
	}

	if c.outputs == nil || c.size > maxConverted {
		c.outputs = map[[sha256.Size]byte][]byte{}
		c.size = 0
	}
	c.outputs[key] = bytes.Clone(out)
	c.size += len(key) + len(out)
	return out, nil
}

// ParseObject parses one YAML document.
func ParseObject(document []byte) (o map[string]any, err error) {
	b, err := toJSON.get(document)
	if err == nil {
		err = json.Unmarshal(b, &o)
	}
	return o, err
}

// text returns an object as YAML, with sorted keys.
func text(o any) []byte {
	b, err := json.Marshal(o)
	if err == nil {
		b, err = toYAML.get(b)
	}
	if err != nil {
		panic(fmt.Sprintf("render: %v", err)) // cannot happen: the maps have only plain values
	}
	return b
}
