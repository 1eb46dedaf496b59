// The load: bursts of requests through any node, for a few places of each VDI and snapshot, so that requests meet.
// Rare events start bursts too, so that requests also meet each stage of background work. A change that
// took long is read back at once, and one that has failed is read in each new snapshot.
#pragma once
#include "sim/io_path/image.hpp"

namespace sd::sim::io_path {

class Guests final : public Observer {
 public:
  static constexpr std::uint32_t used_bytes = 2 * limits::piece_size;  // at the front of each object

  Guests(Context& context, Cluster& cluster);
  void add(std::string_view name, const Image* origin);  // see Image

  void begin_burst();
  // May send a request. `idle`: nothing else can happen now.
  bool step(bool idle);
  void write_to_each_object();
  void use_all_objects();    // of the first VDI
  void write_first_block();  // of the first VDI
  void read_all();
  void hang_up(Host& at);
  void send_to_each_vdi(Kind kind);  // a flush, or a trim or check of everything

  Image* some_image(const std::function<bool(const Image&)>& wanted);  // that is ready; null if there is none
  std::size_t waiting() const;
  const Layout& layout() const { return layout_; }

  std::deque<Image> images;

 private:
  struct Forwarded {
    std::uint64_t offset = 0;
    bool is_retry = false;
  };

  void on_event(const std::string& kind, NodeId at, NodeId other) override;
  void on_committed(const cluster::CommandBody& command) override;
  void on_snag(const Packet& packet) override;
  void on_removed(Host& at) override { hang_up(at); }
  void on_stopped(const Host& at, bool power) override;
  void on_sent(const Host& from, const Packet& packet) override;
  void follow_up(Kind kind, std::uint64_t offset, std::uint64_t length);  // to the first VDI, in the next step
  void follow_up_with_writes();
  void send_follow_ups();
  void on_absence();
  void begin_next_object();
  void choose_range(IoRequest& request);
  void send_some(Image& image, Kind kind);
  void send(Image& image, IoRequest&& request, bool zeros = false);

  Context& context_;
  Cluster& cluster_;
  Layout layout_;
  std::vector<Kind> kinds_;  // to pick from
  const bool waits_ = !context_.plan.old_level && !context_.one_in(context_.plan.long_absences ? 4 : 2);
  std::uint32_t left_ = 0, pace_ = 1;     // requests of the burst, and steps between them
  std::size_t stuck_ = 0;                 // requests that wait for time to pass
  std::size_t reach_ = 0;                 // sectors of the layout that are in use
  std::size_t hot_ = 0;                   // in the layout
  std::array<std::size_t, 4> changed_{};  // likewise: where recent changes began
  NodeId gateway_ = 0;                    // of most requests of the burst; 0: none
  Rarity events_;
  std::vector<IoRequest> due_;
  std::size_t cuts_seen_ = 1;                                        // images
  std::map<std::pair<NodeId, std::uint64_t>, Forwarded> forwarded_;  // writes, by gateway and id
  std::set<Origin> origins_;                                         // of those
};

}  // namespace sd::sim::io_path
