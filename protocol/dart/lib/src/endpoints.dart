import 'dart:convert';
import 'dart:io';

import 'codes.dart';
import 'errors.dart';
import 'json.dart';

const _maxLearned = 32;
const _discoveryTimeout = Duration(seconds: 5);

/// The known edges, in the order to try them.
class Endpoints {
  Endpoints(this._configured, this._discover) : all = [..._configured];

  final List<Uri> _configured;
  final Uri? _discover;
  HttpClient? _http;
  List<Uri> all;

  /// Puts [urls] first.
  void prefer(List<String> urls) => _keep([..._usable(urls), ...all]);

  /// Adds the new ones of [urls] after [current]. The others keep their order,
  /// because some were moved back for failing.
  void learn(Uri current, List<String> urls) => _keep(
      [current, ..._usable(urls).where((url) => !all.contains(url)), ...all]);

  void tryLast(Uri url) {
    if (all.remove(url)) all.add(url);
  }

  /// Asks discovery, if configured. Throws only if no endpoint is known.
  Future<void> discover() async {
    final url = _discover;
    if (url == null) return;
    close(); // the dialer has abandoned any earlier request
    final http = _http = HttpClient();
    var problem = 'no usable WebSocket endpoint (HTTPS requires wss)';
    try {
      prefer(await _fetch(http, url).timeout(_discoveryTimeout));
    } on Object catch (error) {
      // A bad port or redirect is an ArgumentError.
      problem = '$error';
    } finally {
      http.close(force: true);
    }
    if (all.isEmpty) {
      throw BarrageException(ErrorCode.unreachable,
          "discovery at $url: $problem; it must be federation's /v1/endpoints");
    }
  }

  void close() => _http?.close(force: true);

  Future<List<String>> _fetch(HttpClient http, Uri url) async {
    final response = await (await http.getUrl(url)).close();
    if (response.statusCode != HttpStatus.ok) {
      throw HttpException('status ${response.statusCode}');
    }
    final body = jsonDecode(await utf8.decodeStream(response));
    return checked<Json>(body, 'the response').list('endpoints');
  }

  void _keep(List<Uri> urls) =>
      all = {...urls.toSet().take(_maxLearned), ..._configured}.toList();

  // A client that is configured for TLS never sends its token without it.
  Iterable<Uri> _usable(List<String> urls) {
    final plain = _configured.isEmpty
        ? _discover?.scheme == 'http'
        : _configured.any((url) => url.scheme == 'ws');
    return urls
        .map(Uri.tryParse)
        .nonNulls
        .where((url) => url.scheme == 'wss' || (plain && url.scheme == 'ws'));
  }
}
