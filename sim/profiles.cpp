#include "sim/profiles.hpp"

#include <algorithm>
#include <ranges>

#include "sim/feature_setup.hpp"
#include "sim/forcing.hpp"
#include "sim/topics.hpp"

namespace sd::sim {

namespace profiles {

using Words = std::vector<std::string>;
constexpr std::uint32_t object_sectors = limits::object_size / limits::sector_size;

constexpr std::string_view recommended_cluster =
    "copies=3 data_strips=1 min_copies=2 extents=1 extent_percent=100 disks=2 keys=1 gateways=0 default_timeouts=1";

Words words_in(std::string_view text) {
  Words words;
  for (const auto word : std::views::split(text, ' ')) words.emplace_back(word.begin(), word.end());
  return words;
}

class Drawing {
 public:
  Drawing(Profile profile, Decisions& decisions, const RowFilter& left_out)
      : profile_(profile), decisions_(decisions), left_out_(left_out) {}

  // Nothing if no cluster suits the drawn words.
  std::optional<Config> draw() {
    draw_cluster();
    draw_load();
    draw_regions();
    if (profile_ == Profile::recommended) add_words(recommended_cluster);
    if (profile_ == Profile::bulk) add_words("vhost=0 io_limits=0 persists=0 narrow=0");
    add_topic();
    for (const auto& [percent, words] : side_features)
      if (below(Site::dense_features, 100) < percent) add_words(words);
    config_ = force(config_, Request(words_), decisions_.bits(Site::dense_faults));
    config_.forced_faults = 0;
    if (config_.upgrade == Config::Upgrade::back && config_.upgrade_from == 0 && !config_.pools)
      config_.upgrade_from = static_cast<Level>(below(Site::upgrade, newest_level));
    if (profile_ == Profile::recommended) use_defaults();
    if (profile_ == Profile::bulk) write_in_bulk();
    Workload& load = config_.workload;
    load.think_max = config_.chaos * (load.burst + 2) / load.ops;
    for (std::uint32_t i = 0; i < config_.nodes; ++i) config_.starts.push_back(below(Site::limits, milliseconds(50)));
    return is_consistent(config_) ? std::optional(config_) : std::nullopt;
  }

 private:
  std::uint32_t below(Site site, std::uint64_t bound) {
    return static_cast<std::uint32_t>(decisions_.choose(site, bound));
  }
  std::uint32_t any_of(Site site, std::initializer_list<std::uint32_t> values) {
    return values.begin()[below(site, values.size())];
  }

  void draw_cluster() {
    Config& c = config_;
    c.nodes = c.zones = any_of(Site::config, {3, 3, 3, 3, 3, 4, 4, 5});
    c.gateways = any_of(Site::config, {0, 0, 0, 1});
    c.copies = std::min(any_of(Site::config, {1, 2, 2, 2, 2, 2, 2, 3, 3, 3}), c.nodes - c.gateways);
    c.lease = milliseconds(any_of(Site::config, {800, 1000}));
    c.lease_margin = c.lease / any_of(Site::config, {4, 16});
    c.heartbeat = c.lease / 12;
    c.grace_ms = any_of(Site::membership, {0, 0, 300, 600'000, 600'000});
    c.chaos = milliseconds(any_of(Site::aim, {3000, 4000, 7000}));
    c.fault_gap = milliseconds(any_of(Site::aim, {100, 200, 400, 800}));
    c.fault_length = milliseconds(any_of(Site::aim, {100, 400, 2500}));
    c.final_power_loss = below(Site::aim, 4) == 0;
    for (std::uint32_t aims = below(Site::moments, 4); aims > 0; --aims)
      c.aims |= 1u << below(Site::moments, std::size(moment_names));
    if (below(Site::moments, 3) == 0) c.aims |= bit(Moment::flush);
    c.operator_pace = any_of(Site::operate, {2, 4, 8});
    c.check_every = 4;

    c.journal_bytes = 1u << 20;
    c.max_dirty_bytes = c.journal_bytes / 2;
    c.apply_bytes = any_of(Site::limits, {16, 64, 256}) << 10;
    if (below(Site::limits, 3) == 0) c.limits.dirty_objects = 2;  // or a short run would see no checkpoint
    c.replay_window_bytes = 32u << 10;
    c.meta_cache = any_of(Site::limits, {2, 64});
    c.remembered_writes = any_of(Site::limits, {2, max_recent, max_recent});
    c.network.path.latency_max = microseconds(any_of(Site::late, {200, 200, 2000, 8000}));
    c.disk.write_max = microseconds(any_of(Site::late, {120, 120, 4000}));
    c.disk.read_max = microseconds(any_of(Site::late, {200, 200, 4000}));
    c.disk.sync_max = milliseconds(any_of(Site::late, {2, 2, 20}));
    c.disk.takes_time = below(Site::late, 2) == 0;
    FeatureDraw draw{decisions_, c};
    setup::extent_sizes(draw);
    if (below(Site::sizes, 3) == 0) setup::small_limits(draw);
    setup::range_limits(draw);
  }

  void draw_load() {
    Workload& load = config_.workload;
    config_.vdis = any_of(Site::dense_load, {1, 1, 1, 1, 1, 2});
    config_.guests_per_vdi = any_of(Site::dense_load, {1, 1, 2, 2, 3});
    load.readers = config_.guests_per_vdi > 1 ? below(Site::dense_load, 2) : 0;
    load.ops = any_of(Site::dense_load, {30, 100, 200, 300}) / (config_.vdis * config_.guests_per_vdi);
    load.depth = any_of(Site::dense_load, {2, 8, 16});
    load.burst = any_of(Site::dense_load, {2, 8, 16});
    load.max_sectors = any_of(Site::dense_load, {16, 64});
    load.op_timeout = milliseconds(any_of(Site::dense_load, {1500, 10'000}));
    load.all_commands = below(Site::dense_load, 3) == 0;
    const auto weight = [&](OpClass kind) -> std::uint32_t& { return load.weights[static_cast<std::size_t>(kind)]; };
    weight(OpClass::read) = any_of(Site::dense_load, {10, 30});
    weight(OpClass::write) = 30;
    for (const OpClass kind : {OpClass::flush, OpClass::fua, OpClass::trim})
      weight(kind) = any_of(Site::dense_load, {0, 0, 3, 12});
    if (load.all_commands) load.weights[below(Site::dense_load, std::size(op_names))] += 10;
    if ((config_.aims & bit(Moment::flush)) != 0 && weight(OpClass::fua) == 0) weight(OpClass::flush) += 4;
  }

  // From one hot block, where all requests collide, to many objects that each get a first write during the faults.
  void draw_regions() {
    Workload& load = config_.workload;
    const std::uint32_t objects = any_of(Site::image, {1, 2, 3, 6, 12});
    load.vdi_sectors = std::uint64_t{objects + 1} * object_sectors;
    const std::uint32_t sectors = objects > 3 ? 16 : any_of(Site::image, {16, 32, 160});
    for (std::uint64_t object = 0; object < objects; ++object) {
      // Some regions cross the end of a chunk, of a piece, or of the last object.
      const std::uint32_t boundary = any_of(
          Site::image, {0, limits::chunk_size, limits::piece_size, object + 1 == objects ? limits::object_size : 0u});
      load.regions.push_back(
          {object * object_sectors + (boundary == 0 ? 0 : boundary / limits::sector_size - 8), sectors});
    }
  }

  // A second fault may be any other.
  void add_topic() {
    std::vector<const Topic*> lots;
    for (const Topic& topic : topics) lots.insert(lots.end(), topic.weight, &topic);
    const Topic& topic = *lots[below(Site::profile, lots.size())];
    const Words faults = words_in(topic.faults);
    add_words(faults[below(Site::dense_faults, faults.size())] + "=1");
    for (const std::string& word : words_in(topic.words)) add_words(word);
    if (const std::uint32_t second = below(Site::dense_faults, 4); second == 0)
      add_words(std::string(fault_names[below(Site::dense_faults, std::size(fault_names))]) + "=1");
    else if (second < 3)
      add_words(faults[below(Site::dense_faults, faults.size())] + "=1");
  }

  // Unless they conflict with earlier words.
  void add_words(std::string_view text) {
    Words words = words_in(text);
    words.insert(words.end(), words_.begin(), words_.end());
    const Request request(words);
    if (request.values.size() != words.size()) return;
    for (const Feature* row : request.on) {
      const auto conflicts = [&](const Feature* other) { return relation(*row, *other) != Relation::none; };
      if (request.off.contains(row) || (left_out_ && left_out_(*row)) || std::ranges::any_of(request.on, conflicts))
        return;
    }
    words_ = std::move(words);
  }

  void use_defaults() {
    const NodeOptions node;
    Config& c = config_;
    c.lease = node.lease;
    c.lease_margin = node.lease_margin;
    c.heartbeat = node.raft_heartbeat;
    c.drift_ppm = std::min(c.drift_ppm, 50'000u);
    c.grace_ms = cluster::State{}.grace_ms;
    c.limits = node.limits;
    c.remembered_writes = max_recent;
    c.chaos = std::max(c.chaos, seconds(10));
    c.fault_gap *= 2;
    c.fault_length *= 3;
    c.workload.op_timeout = seconds(30);
    if (has_busy_operators(c) || below(Site::long_run, 16) != 0) return;
    c.chaos = milliseconds(c.grace_ms) + seconds(60);
    c.fault_gap = seconds(20);
    c.fault_length = 16 * c.chaos;
  }

  void write_in_bulk() {
    Config& c = config_;
    Workload& load = c.workload;
    load.max_sectors = any_of(Site::image, {512, 512, 2048, object_sectors});
    load.regions = {{object_sectors - load.max_sectors, load.max_sectors + 64}};
    load.ops = load.max_sectors > 512 ? 8 : 24;
    load.burst = 2;
    load.op_timeout = seconds(30);
    c.vdis = 1;
    c.journal_bytes = 32u << 20;  // the least that `sheep` accepts
    c.max_dirty_bytes = c.journal_bytes / 2;
    c.apply_bytes = c.journal_bytes / 4;
    c.extent_spare_bytes = 256u << 20;
  }

  const Profile profile_;
  Decisions& decisions_;
  const RowFilter& left_out_;
  Config config_;
  Words words_;
};

}  // namespace profiles

Profile draw_profile(Decisions& decisions) {
  const std::uint64_t percent = decisions.choose(Site::profile, 100);
  return percent < 10   ? Profile::recommended
         : percent < 14 ? Profile::bulk
         : percent < 20 ? Profile::broad
                        : Profile::dense;
}

Config draw_focused(Profile profile, Decisions& decisions, const RowFilter& left_out) {
  while (true)
    if (const auto config = profiles::Drawing(profile, decisions, left_out).draw()) return *config;
}

}  // namespace sd::sim
