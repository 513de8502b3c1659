package cmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/format/textfile"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// bundleView describes a bundle in JSON.
type bundleView struct {
	Name      string     `json:"name"`
	Version   uint64     `json:"version"`
	Created   time.Time  `json:"created"`
	Mode      string     `json:"mode"`
	Size      int        `json:"size"`
	Digest    string     `json:"digest"`
	KeyID     string     `json:"key_id,omitempty"`
	Signature string     `json:"signature"` // none, unchecked, valid or untrusted
	Lists     []listView `json:"lists"`
}

type listView struct {
	Name     string `json:"name"`
	Language string `json:"language,omitempty"`
	License  string `json:"license,omitempty"`
	Entries  int    `json:"entries"`
	Allowed  int    `json:"allowed"`
}

type showOptions struct {
	Pub  string `yaml:"pub" value:"FILE" help:"file with the public keys, to check the signature"`
	List string `yaml:"list" value:"NAME" help:"print this list of the bundle, in its canonical form"`
}

func show(_ context.Context, c *cli.Call, o *showOptions) error {
	paths := c.Args
	data, err := textfile.ReadFile(paths[0], bundle.MaxBundle)
	if err != nil {
		return err
	}
	b, err := bundle.Unverified(data)
	if err != nil {
		return fmt.Errorf("%s: %w", paths[0], err)
	}

	state := "unchecked"
	var signatureErr error
	switch {
	case b.KeyID == "":
		state = "none"
		signatureErr = bundle.ErrUnsigned
	case o.Pub != "":
		state = "valid"
		_, signatureErr = openBundle(data, o.Pub)
		if signatureErr != nil {
			state = "untrusted"
			if !errors.Is(signatureErr, bundle.ErrUntrusted) {
				return signatureErr // the file with the keys is invalid
			}
		}
	}
	if signatureErr != nil {
		signatureErr = fmt.Errorf("%s: %w", paths[0], signatureErr) // returned after the bundle was printed
	}

	if o.List != "" {
		err = printList(c, b, o.List)
	} else {
		err = c.Print(view(b, state), func(w io.Writer) error { return describe(w, b, state) })
	}
	return errors.Join(err, signatureErr)
}

func printList(c *cli.Call, b *bundle.Bundle, name string) error {
	for _, l := range b.Lists {
		if l.Name == name {
			text := string(filter.AppendList(nil, l))
			return c.Printf(map[string]string{"name": name, "text": text}, "%s", strings.TrimSuffix(text, "\n"))
		}
	}
	return ops.Usagef("--list: the bundle has no list %.40q", name)
}

func view(b *bundle.Bundle, state string) bundleView {
	v := bundleView{
		Name: b.Name, Version: b.Version, Created: time.UnixMilli(b.CreatedMS).UTC(), Mode: cmp.Or(b.Mode, bundle.Enforce),
		Size: b.Size, Digest: hex.EncodeToString(b.Digest[:]), KeyID: b.KeyID, Signature: state,
	}
	for _, l := range b.Manifest.Lists {
		v.Lists = append(v.Lists, listView(l))
	}
	return v
}

func describe(w io.Writer, b *bundle.Bundle, state string) error {
	v := view(b, state)
	signature := map[string]string{
		"none":      "none; edges will refuse it",
		"unchecked": "by key " + v.KeyID + ", not checked; use --pub",
		"valid":     "by key " + v.KeyID + ", valid",
		"untrusted": "key " + v.KeyID + ", which is NOT in --pub",
	}[state]

	var text bytes.Buffer
	fmt.Fprintf(&text, "set:       %s\nversion:   %d\ncreated:   %s\nmode:      %s\nsize:      %s\nsha-256:   %s\nsignature: %s\n\n",
		v.Name, v.Version, human.Time(v.Created), v.Mode, human.Size(v.Size), v.Digest, signature)

	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "LIST\tLANGUAGE\tLICENSE\tENTRIES\tALLOWED")
	for _, l := range v.Lists {
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%d\n", l.Name, l.Language, asWritten(l.License), l.Entries, l.Allowed)
	}
	if err := table.Flush(); err != nil {
		return err
	}

	_, err := w.Write(text.Bytes())
	return err
}
