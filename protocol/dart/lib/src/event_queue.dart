import 'dart:async';

import 'clock.dart';
import 'events.dart';

const _maxBacklog = 10000;

/// A message that has waited for more milliseconds is about another scene.
const _maxSceneDelay = 2000;

/// A broadcast stream that keeps events while it has no listener.
class EventQueue {
  EventQueue(this._isHidden);

  /// Asked at the last moment, since the app may ignore a user while that
  /// user's messages wait here.
  final bool Function(RoomEvent) _isHidden;
  final _backlog = <({RoomEvent event, int since})>[];
  late final _controller =
      StreamController<RoomEvent>.broadcast(onListen: _drain);

  late final Stream<RoomEvent> stream =
      _controller.stream.where((event) => !_isHidden(event));

  void add(RoomEvent event) {
    if (_controller.isClosed) return;
    if (_controller.hasListener) return _controller.add(event);
    if (event is ResetEvent && event.userChanged) _backlog.clear();
    if (_backlog.length == _maxBacklog) {
      _backlog
        ..clear()
        ..add((event: ResetEvent(), since: now()));
    }
    _backlog.add((event: event, since: now()));
  }

  void close() => unawaited(_controller.close());

  void _drain() {
    for (final (:event, :since) in _backlog) {
      if (event is MessageEvent && now() - since > _maxSceneDelay) {
        _controller.add(MessageEvent(event.message, live: false));
      } else {
        _controller.add(event);
      }
    }
    _backlog.clear();
  }
}
