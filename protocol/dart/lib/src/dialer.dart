import 'dart:math';

import 'clock.dart';
import 'endpoints.dart';
import 'errors.dart';
import 'session.dart';
import 'tokens.dart';

const _maxAttempts = 3;
const _attemptDelay = 1500;
const _minBackoff = 100;
const _maxBackoff = 30000;
const _minSearchDelay = 250;
const _maxSearchDelay = 40000;
const _failbackAfter = 300000;

/// Decides when and where to connect (protocol section 9).
class Dialer {
  Dialer(this._endpoints, this._tokens, this._open, this._onError);

  final Endpoints _endpoints;
  final Tokens _tokens;
  final Session Function(Uri, String token) _open;
  final void Function(BarrageException) _onError;
  final _next = Alarm();
  final _failback = Alarm();
  Future<void>? _discovery;
  Uri? _home;
  String? _homeRegion;

  /// Grows to abandon an attempt that still waits for discovery or a token.
  var _generation = 0;
  var _sinceDiscovery = 0;

  /// The backoff after edges that had lost core, and its end.
  var _searchDelay = _minSearchDelay;
  var _searchAt = 0;

  /// The sessions that wait for `connected`.
  final attempts = <Session>{};

  /// Failures since the last stable connection.
  var failures = 0;

  /// Whether the dialer keeps trying until it has a new session.
  var active = false;

  void start([int delay = 0]) {
    active = true;
    _next.set(max(delay, _searchAt - now()), _attempt);
  }

  /// Backs off after an edge that has lost core. The delay grows fast, as all
  /// clients search at once while core has no quorum.
  void slowSearch() {
    if (now() < _searchAt) return;
    _searchAt = now() + between(_searchDelay, 2 * _searchDelay);
    _searchDelay = min(4 * _searchDelay, _maxSearchDelay);
  }

  void resetSearch() {
    _searchDelay = _minSearchDelay;
    _searchAt = 0;
  }

  /// Tries again after a backoff that doubles with each round through the
  /// endpoints, or after the server's [delay] if that is longer. During a move,
  /// the server alone sets the pace.
  void retry({int? delay, bool isMoving = false}) {
    final round = failures++ ~/ max(1, _endpoints.all.length);
    if (isMoving && delay != null) return start(delay);

    final own = between(0, backoff(_minBackoff, _maxBackoff, round));
    start(max(delay ?? 0, own));
  }

  void succeeded(Session session, String region) {
    attempts.remove(session);
    stop();
    _sinceDiscovery = 0;
    if (session.endpoint == _home) _homeRegion = region;
    region == _homeRegion ? _failback.cancel() : _scheduleFailback();
  }

  void stop() {
    active = false;
    resetSearch();
    _generation++;
    _next.cancel();
    for (final attempt in attempts.toList()) {
      attempts.remove(attempt);
      attempt.drop();
    }
  }

  void close() {
    stop();
    _failback.cancel();
    _endpoints.close();
  }

  void _scheduleFailback() =>
      _failback.set(between(_failbackAfter, 2 * _failbackAfter), () {
        _scheduleFailback();
        if (!active) _attempt(_home);
      });

  /// Discovery gets the same head start as an endpoint. If it answers later, its
  /// endpoints serve the next attempts.
  Future<void> _discover() {
    if (_endpoints.all.isEmpty) return _endpoints.discover();

    // A new request would abort a slow one that may still succeed.
    final discovery = _discovery ??=
        _endpoints.discover().whenComplete(() => _discovery = null);
    return discovery.timeout(const Duration(milliseconds: _attemptDelay),
        onTimeout: () {});
  }

  /// Returns [only], or else the best endpoint that has no attempt yet.
  Uri? _pick(Uri? only) =>
      only ??
      _endpoints.all
          .where((url) => attempts.every((a) => a.endpoint != url))
          .firstOrNull;

  Future<void> _attempt([Uri? only]) async {
    final generation = ++_generation;
    try {
      if (_home == null || _sinceDiscovery > _endpoints.all.length) {
        _sinceDiscovery = 0;
        await _discover();
        if (generation != _generation) return;
      }
      _home ??= _endpoints.all.first;
      if (attempts.length >= _maxAttempts || _pick(only) == null) return;
      final token = await _tokens.take();
      final url = _pick(only);
      if (generation != _generation || url == null) return;
      _sinceDiscovery++;
      attempts.add(_open(url, token));
      if (active) start(_attemptDelay);
    } on BarrageException catch (error) {
      if (generation != _generation) return;
      _onError(error);
      if (active) retry();
    }
  }
}
