package released

import (
	"strings"
	"testing"
	"testing/fstest"
)

const dartSample = `
import 'dart:async';

enum Reason { slow, trimmed }

sealed class Event {}

final class Reset extends Event {}

/// It's a gap {.
final class Gap extends Event {
  Gap(this.first, {this.note = ';}'}) : _seen = {} {
    print('${first > 0 ? ')' : ''}');
  }

  final int first;
  String? note;
  final Set<int> _seen;

  Future<Map<int, int>> fill(int from, {int limit = 50}) async => {};
}

abstract interface class Socket {
  void send(String text);
}

class Hidden {}
`

func TestDartListNoticesBreakingChanges(t *testing.T) {
	list := func(source string) []string {
		return dartExports(t, fstest.MapFS{
			"barrage.dart": {Data: []byte("export 'sample.dart' hide Hidden;")},
			"sample.dart":  {Data: []byte(source)},
		})
	}
	promised := list(dartSample)

	for _, c := range []struct {
		name, old, new string
		breaks         bool
	}{
		{"new enum value", "trimmed }", "trimmed, epoch }", true},
		{"new subclass", "class Hidden {}", "final class Lost extends Event {}", true},
		{"new private subtype", "class Hidden {}", "final class _Lost implements Event {}", true},
		{"new interface member", "void send", "void close();\n void send", true},
		{"new parameter in an interface", "String text", "String text, {bool? flush}", true},
		{"nullable field", "int first", "int? first", true},
		{"lost setter", "String? note", "final String? note", true},
		{"lost default constructor", "Reset extends Event {}", "Reset extends Event {\n Reset._();\n}", true},
		{"renamed method", "fill(", "load(", true},
		{"renamed named parameter", "limit", "count", true},
		{"new required parameter", "= 50", "= 50, required int to", true},

		{"new optional parameter", "= 50", "= 50, int? to", false},
		{"renamed positional parameter", "int from", "int start", false},
		{"new member", "String? note;", "String? note;\n int get last => 0;", false},
		{"private change", "Set<int> _seen", "Set<num> _seen", false},
		{"hidden class removed", "class Hidden {}", "", false},
		{"deprecation", "String? note", "@Deprecated('no')\n String? note", false},
	} {
		present := list(strings.Replace(dartSample, c.old, c.new, 1))

		problems := compare("dart", promised, present, nil)
		if breaks := len(problems) > 0; breaks != c.breaks {
			t.Errorf("%s: breaks is %t, want %t: %v", c.name, breaks, c.breaks, problems)
		}
	}
}
