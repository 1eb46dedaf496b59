#include "core/node/peers.hpp"

#include <algorithm>

#include "core/access/rules.hpp"
#include "core/base/rejoin_advice.hpp"
#include "core/base/sim_bug.hpp"
#include "core/base/sim_probe.hpp"
#include "core/peer/introduction.hpp"

namespace sd {

namespace {

constexpr Time ignored_for = milliseconds(500);
constexpr Time old_release_report_interval = seconds(60);

Endpoint peer_port_of(Endpoint client) {
  ++client.port;
  return client;
}

}  // namespace

// --- Streams

void Peers::open(StreamId stream, StreamEffects&) { in_.try_emplace(stream, pool_, can_); }

// Of a node that this one has dialled only its key counts: whoever holds one may be told what nodes tell each other.
void Peers::on_secured(Time, StreamId stream, const access::Principal& who, StreamEffects& fx) {
  if (const auto in = in_.find(stream); in != in_.end()) {
    in->second.who = who;
  } else if (const auto out = out_.find(stream); out != out_.end()) {
    out->second.who = who;
    if (data_address_.port != 0 && !out->second.datagrams) fx.keys.push_back(stream);
  }
}

const access::Principal* Peers::other_end(StreamId stream) const {
  const auto in = in_.find(stream);
  const auto out = out_.find(stream);
  const access::Principal* who = in != in_.end() ? &in->second.who : out != out_.end() ? &out->second.who : nullptr;
  return who && who->role != access::Role::unknown ? who : nullptr;
}

std::span<std::byte> Peers::receive_buffer(StreamId stream) {
  if (const auto at = in_.find(stream); at != in_.end()) return at->second.receiver.buffer();
  Dialled& dialled = out_.at(stream);
  if (!dialled.in) dialled.in = std::make_unique<InLink>(pool_, can_);
  return dialled.in->receiver.buffer();
}

OutQueue* Peers::output(StreamId stream) {
  const auto at = out_.find(stream);
  if (at == out_.end()) return nullptr;
  return (at->second.datagrams ? data_links_ : links_).output(at->second.to, stream);
}

void Peers::on_ended(StreamId stream) {
  const auto at = in_.find(stream);
  if (at != in_.end() && at->second.hello && !from_shards_.contains(stream))
    control_.book().ended(at->second.hello->node, at->second.hello->incarnation);
}

void Peers::on_closed(Time now, StreamId stream, StreamEffects& fx) {
  const bool running = control_.running();
  end_key(stream, fx);
  if (forget_shard_link(stream)) return;
  if (const auto out = out_.find(stream); out != out_.end()) {
    const Endpoint& to = out->second.to;
    const bool datagrams = out->second.datagrams;
    links_for(fx, datagrams).on_closed(now, to, stream, running && !datagrams);
    if (datagrams)
      fx.log.push_back({LogLine::Level::info, "the UDP transport to " + to_string(to) + " is down; using TCP"});
    out_.erase(out);
  } else if (const auto in = in_.find(stream); in != in_.end()) {
    if (in->second.hello) {
      const auto address = control_.address_of(in->second.hello->node);
      if (address && running) links_for(fx).probe(now, *address);
      if (address) control_.on_gone(now, *address);  // its port may have refused before this connection ended
      std::erase_if(data_planes_, [&](const auto& entry) { return entry.second.said_on == stream; });
    }
    in_.erase(in);
  }
}

void Peers::drop(StreamId stream, StreamEffects& fx) {
  close_anywhere(stream, fx);
  end_key(stream, fx);
  std::erase_if(data_planes_, [&](const auto& entry) { return entry.second.said_on == stream; });
  in_.erase(stream);
  streams_.erase(stream);
}

// --- What this node says

void Peers::on_dialed(Time now, StreamId stream, DialResult result, StreamEffects& fx) {
  const auto at = out_.find(stream);
  if (at == out_.end()) return;
  if (for_shards_.contains(stream)) return on_dialed_for_shard(stream, result, fx);
  const Endpoint to = at->second.to;
  const bool datagrams = at->second.datagrams;
  const bool gone = links_for(fx, datagrams).on_dialed(now, to, stream, result) && !datagrams;
  if (datagrams && result == DialResult::connected)
    fx.log.push_back({LogLine::Level::info, "the UDP transport to " + to_string(to) + " is up"});
  if (result != DialResult::connected) {
    out_.erase(stream);
    streams_.erase(stream);
  }
  if (gone) control_.on_gone(now, to);
}

// A member that had this node's address and is gone, and whose place this one has taken, is not there.
void Peers::flush_outbox(Time now, StreamEffects& fx) {
  const Endpoint here = peer_port_of(advertised_);
  for (auto& [to, message] : outbox_.messages) {
    if (to == identity_.id()) continue;
    outbox_.sent.count(message);
    take_detour(to, message);
    if (peer::is_about_objects(message) && send_by_datagrams(now, to, message, fx)) continue;
    const auto address = control_.address_of(to);
    if (address && *address != here) links_for(fx).send(now, *address, message);
  }
  outbox_.messages.clear();
  for (auto& [to, message] : outbox_.by_address) links_for(fx).send(now, to, message);
  outbox_.by_address.clear();
}

bool Peers::send_by_datagrams(Time now, NodeId to, const peer::Message& message, StreamEffects& fx) {
  if (data_address_.port == 0) return false;
  const auto at = data_planes_.find(to);
  if (at == data_planes_.end() || (!at->second.sealed && !takes_plain())) return false;
  Links& links = links_for(fx, true);
  if (!links.up(at->second.at)) {
    links.keep_up(now, at->second.at);
    return false;
  }
  links.send(now, at->second.at, message);
  return true;
}

std::size_t Peers::reached_by_datagrams() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(data_planes_, [&](const auto& entry) { return data_links_.up(entry.second.at); }));
}

StreamId Peers::dial(const Endpoint& to, bool datagrams) {
  const StreamId stream = streams_.add(*this);
  out_[stream].to = to;
  out_[stream].datagrams = datagrams;
  StreamId key = 0;
  for (const auto& [node, plane] : data_planes_)
    if (datagrams && plane.at == to && plane.sealed) key = plane.said_on;
  fx_->dial.push_back({stream, to, !takes_plain(), datagrams, key});
  return stream;
}

void Peers::close(StreamId stream) {
  fx_->close.push_back(stream);
  end_key(stream, *fx_);
  out_.erase(stream);
  streams_.erase(stream);
}

void Peers::has_output(StreamId stream) {
  if (fx_->output.empty() || fx_->output.back() != stream) fx_->output.push_back(stream);
}

void Peers::hello(StreamId stream, Incarnation asked_for, std::string& out) const {
  peer::encode(
      peer::Hello{control_.group(), control_.state().replaced_group, identity_.id(), identity_.incarnation(),
                  advertised_, identity_.shown(asked_for), out_.at(stream).who.channel, control_.state().level, can_},
      out);
  if (data_address_.port != 0 && !out_.at(stream).datagrams)
    peer::encode(peer::DataAddress{data_address_}, out, level());
}

Level Peers::level() const { return SD_BUG(speak_early) ? can_.newest : control_.state().level; }

void Peers::log(std::string text) { fx_->log.push_back({LogLine::Level::debug, std::move(text)}); }

// --- What others say

bool Peers::on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) {
  const auto at = in_.find(stream);
  if (at == in_.end()) return true;
  InLink& in = at->second;
  in.receiver.received(bytes);
  bool whole = false;
  while (auto message = in.receiver.next()) {
    if (!fatal_.empty() && !SD_BUG(lease_after_stop)) return true;  // a node that must stop takes no lease
    whole = true;
    if (!in.hello) {
      if (!introduce(now, stream, in, std::get_if<peer::Hello>(&*message), fx)) return true;
      continue;
    }
    if (in.ignored_until != 0 && !std::holds_alternative<peer::KnownIncarnation>(*message) &&
        !std::holds_alternative<peer::LogReplaced>(*message)) {
      if (now < in.ignored_until) continue;
      drop(stream, fx);
      return true;
    }
    if (const auto* sender = std::get_if<peer::FromShard>(&*message)) {
      if (!on_from_shard(stream, in, sender->shard, fx)) return true;
      continue;
    }
    if (const auto* data = std::get_if<peer::DataAddress>(&*message))
      data_planes_[in.hello->node] = {data->at, stream, in.hello->address, in.who.role != access::Role::unknown};
    else if (const auto* ping = std::get_if<peer::Ping>(&*message))
      on_ping(in.hello->node, 0, *ping);
    else if (auto* relayed = std::get_if<peer::Relayed>(&*message))
      on_relayed(now, in.hello->node, std::move(*relayed), fx);
    else
      sink_.on_message(now, *in.hello, std::move(*message), fx);
  }
  if (!in.receiver.error()) return whole;
  const std::string why(peer::to_string(*in.receiver.error()));
  if (in.receiver.error() != peer::FrameError::old_release) {
    fx.log.push_back({LogLine::Level::warning, "a peer connection from " + sink_.origin_of(stream) +
                                                   " sent invalid data (" + why + "); closed"});
  } else if (now >= report_old_release_at_) {  // such a node reconnects many times a second
    report_old_release_at_ = now + old_release_report_interval;
    fx.log.push_back({LogLine::Level::warning, "refused a node on " + sink_.origin_of(stream) + ": " + why});
  }
  drop(stream, fx);
  return true;
}

// While this node has a lease there is a leader, who takes out whoever is gone within a lease. So a node that is up is
// not replaced by one that has its identity and another address: that may be a copy.
Endpoint Peers::up_elsewhere(Time now, const peer::Hello& hello) const {
  const auto* member = control_.state().member(hello.node);
  const bool elsewhere = member && member->up && member->incarnation != hello.incarnation &&
                         member->address != hello.address && control_.lease().holds(now);
  return elsewhere ? member->address : Endpoint{};
}

// Only open connections count: the later incarnation may have run on a copy of the directory, beside the earlier one.
std::vector<Incarnation> Peers::past_of(NodeId node) const {
  std::vector<Incarnation> past;
  for (const auto& [stream, in] : in_)
    if (in.hello && in.hello->node == node && in.ignored_until == 0)
      past.insert(past.end(), in.hello->earlier.begin(), in.hello->earlier.end());
  return past;
}

bool Peers::introduce(Time now, StreamId stream, InLink& in, const peer::Hello* hello, StreamEffects& fx) {
  // Checking a handshake takes this node's identity and log. The sender reconnects.
  if (!control_.ready() && !SD_BUG(keep_early_handshakes)) {
    drop(stream, fx);
    return false;
  }
  const cluster::State& state = control_.state();
  if (hello) {
    const std::string why = access::why_not_node(in.who, hello->node, hello->channel, takes_plain());
    if (!why.empty()) {
      fx.log.push_back({LogLine::Level::warning, "refused " + to_string(hello->address) + ": " + why});
      drop(stream, fx);
      return false;
    }
  }
  control::AddressBook& book = control_.book();
  const auto past = hello ? past_of(hello->node) : std::vector<Incarnation>{};
  const bool twin =
      hello && hello->node == identity_.id() && hello->incarnation != identity_.incarnation();  // not this process
  const peer::Listener self{identity_.id(),
                            control_.group(),
                            state.replaced_group,
                            hello ? book.known_incarnation(state, hello->node) : 0,
                            past,
                            hello ? up_elsewhere(now, *hello) : Endpoint{},
                            twin && !control_.is_member() && hello->address != advertised_ &&
                                control_.address_of(identity_.id()) == peer_port_of(hello->address),
                            state.level,
                            can_};
  std::string why;
  const peer::Welcome answer = peer::welcome(self, hello, why);
  if (answer == peer::Welcome::yes) {
    book.introduced(hello->node, hello->incarnation, hello->address);
    // After a power cut, nothing else ends the connections of its earlier processes soon.
    for (auto at = in_.begin(); at != in_.end();) {
      const auto& [other, link] = *at++;
      if (link.hello && link.hello->node == hello->node && link.hello->incarnation != hello->incarnation &&
          std::ranges::count(hello->earlier, link.hello->incarnation) > 0)
        drop(other, fx);
    }
    in.hello = *hello;
    return true;
  }
  fx.log.push_back({LogLine::Level::warning, hello ? why : sink_.origin_of(stream) + ": " + why});
  // One of the replaced configuration, of another cluster, or with a copy of this disk learns of that from our own
  // introduction. It may answer in the same way, so not too often.
  const bool stranger =
      answer == peer::Welcome::no && hello && self.group != 0 && hello->group != 0 && hello->group != self.group;
  if (stranger && hello->level > first_level) control_.on_other_cluster(now, hello->address);
  const bool outdated = stranger && hello->group == self.replaced_group;
  if (const auto replaced = outdated ? control_.replaced_log() : std::nullopt)
    links_for(fx).send(now, peer_port_of(hello->address), *replaced);
  if (answer == peer::Welcome::misfit || answer == peer::Welcome::successor || outdated ||
      ((stranger || (twin && answer == peer::Welcome::no)) && now >= greet_at_)) {
    greet_at_ = now + seconds(10);
    links_for(fx).send(now, peer_port_of(hello->address), peer::LeaseGrant{});
  }
  if (answer == peer::Welcome::successor) {
    in.hello = *hello;
    in.ignored_until = now + ignored_for;
    return true;
  }
  if (answer == peer::Welcome::old_disk) {
    turn_away(now, in, *hello);
    return true;
  }
  drop(stream, fx);
  if (answer == peer::Welcome::superseded) fatal_ = why;
  return false;
}

// Nothing more is heard of it, except that it may not welcome this node either: two that both had to leave incarnations
// out of their introductions would otherwise never learn which.
void Peers::turn_away(Time now, InLink& in, const peer::Hello& hello) {
  SD_SOMETIMES(true, old_disk_refused);
  in.hello = hello;
  in.ignored_until = now + ignored_for;
  const Incarnation known = control_.book().known_incarnation(control_.state(), hello.node);
  outbox_.by_address.emplace_back(peer_port_of(hello.address), peer::KnownIncarnation{hello.node, known});
}

void Peers::turn_away_old_disks(Time now) {
  control::AddressBook& book = control_.book();
  for (auto& [stream, in] : in_) {
    if (!in.hello || in.ignored_until != 0) continue;
    const peer::Hello hello = *in.hello;
    if (peer::follows(book.known_incarnation(control_.state(), hello.node), hello.incarnation, hello.earlier)) continue;
    turn_away(now, in, hello);
    book.forget_introduction(hello.node);
  }
}

void Peers::turn_away_misfits(StreamEffects& fx) {
  std::vector<StreamId> misfits;
  for (const auto& [stream, in] : in_)
    if (in.hello && !in.hello->can.hold(control_.state().level)) misfits.push_back(stream);
  for (const StreamId stream : misfits) drop(stream, fx);
}

void Peers::follow_group(Time now, StreamEffects& fx) {
  const std::pair groups(control_.group(), control_.state().replaced_group);
  if (std::exchange(groups_, groups) == groups || SD_BUG(keep_early_handshakes)) return;
  links_for(fx).introduce_anew(now);
  data_links_.introduce_anew(now);
  for (auto at = in_.begin(); at != in_.end();)
    if (const auto& [stream, link] = *at++; link.hello) drop(stream, fx);
  check_shard_links(fx);
  greet_at_ = 0;
}

// An incarnation that this disk has seen, or that is beyond what its list goes back to, will be named to whoever asked
// for it: each other node may go by another one, since their logs are not equally far. Any other incarnation means that
// this disk is older than what was done in it.
void Peers::on_known_incarnation(Time now, Incarnation incarnation, const Endpoint& from, StreamEffects& fx) {
  if (incarnation == 0 || incarnation == identity_.incarnation()) return;
  if (identity_.has_been(incarnation)) {
    identity_.ask_for(incarnation);
    const bool shown = links_for(fx).show(now, peer_port_of(from), incarnation);
    for (const auto& [node, plane] : data_planes_)
      if (plane.client == from) data_links_.show(now, plane.at, incarnation);
    SD_SOMETIMES(shown, old_incarnation_shown);
    if (shown && SD_BUG(one_incarnation_for_all)) links_for(fx).introduce_anew(now, incarnation);
    return;
  }
  // The leader gives leases to the newest incarnation alone. So whoever says this is wrong, or lies.
  if (control_.lease().holds(now)) return;
  fatal_ = "this node's data directory is stale: " + to_string(from) + " has seen its incarnation " +
           std::to_string(starts_of(incarnation)) +
           ", which this directory has no record of. It may have been restored from a backup or an image" +
           rejoin_advice();
}

std::string_view Peers::check_state() const {
  const std::uint64_t group = control_.group();
  for (const auto& [stream, in] : in_)
    if (in.hello && in.ignored_until == 0 && group != 0 && in.hello->group != 0 && in.hello->group != group)
      return "no accepted connection is from another Raft group";
  const std::string_view why = links_.check_state();
  return why.empty() ? data_links_.check_state() : why;
}

}  // namespace sd
