// Models the data behind the log: each entry stores a number for each object that it has written. No command may change
// what a VDI or snapshot reads as, unless that is its purpose.
#pragma once
#include <array>
#include <map>
#include <optional>

#include "sim/cluster_log/step.hpp"

namespace sd::sim::cluster_log {

class Contents {
 public:
  static constexpr std::size_t max_objects = 3;  // of a VDI; its size is a whole number of them
  using Image = std::array<std::uint64_t, max_objects>;

  [[nodiscard]] Image read(const cluster::State& state, const cluster::Vdi& vdi) const;
  // False if the write has to wait for a MoveOn.
  bool write(const cluster::State& state, const cluster::Vdi& vdi, std::uint64_t object, std::uint64_t value);
  // Does the owner's work for the next step of a conversion. Nothing while one is in flight.
  std::optional<cluster::MoveOn> move(const cluster::State& state, const cluster::Vdi& vdi, std::uint64_t objects);
  // Does the work that the command reports. Returns what is wrong after it, or an empty string.
  std::string follow(const Step& step);

 private:
  [[nodiscard]] std::uint64_t read_own_or_shared(const cluster::State& state, const cluster::Vdi& entry,
                                                 std::uint64_t object) const;
  [[nodiscard]] const cluster::MoveOn* move_in_flight(const cluster::State& state, const cluster::Vdi& vdi) const;
  void copy_shared(const cluster::State& state, const cluster::Vdi& entry, std::uint64_t from_byte);
  [[nodiscard]] std::optional<Image> image_of_new(const Step& step, const cluster::Vdi& vdi) const;

  std::map<std::pair<Vid, std::uint64_t>, std::uint64_t> stored_;  // by entry and object
  std::map<std::uint64_t, Image> expected_;                        // by Vdi::known_as
  std::map<Vid, cluster::MoveOn> moves_;
};

}  // namespace sd::sim::cluster_log
