/// The limit of [DateTime], in milliseconds.
const _maxTime = 8640000000000000;

/// A decoded JSON object.
typedef Json = Map<String, Object?>;

/// Reads fields. An absent one has its default value, and one of the wrong
/// type throws a [FormatException].
extension Fields on Json {
  int integer(String key, [int absent = 0]) =>
      checked(this[key] ?? absent, key);
  String string(String key, [String absent = '']) =>
      checked(this[key] ?? absent, key);
  bool flag(String key) => checked(this[key] ?? false, key);
  Json? object(String key) => checked(this[key], key);

  DateTime time(String key) {
    final value = integer(key);
    if (value.abs() > _maxTime) throw FormatException('$key is not a time');
    return DateTime.fromMillisecondsSinceEpoch(value);
  }

  List<T> list<T>(String key) => [
        for (final item in checked<List<Object?>?>(this[key], key) ?? [])
          checked<T>(item, key)
      ];

  /// Converts the object at [key], if there is one.
  T? parse<T>(String key, T Function(Json) convert) {
    final value = object(key);
    return value == null ? null : convert(value);
  }
}

/// Casts a value that the server has sent.
T checked<T>(Object? value, String name) =>
    value is T ? value : throw FormatException('$name is not of type $T');
