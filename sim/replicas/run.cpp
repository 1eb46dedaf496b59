#include "sim/replicas/run.hpp"

#include "sim/branching.hpp"
#include "sim/replicas/faults.hpp"
#include "sim/replicas/owner.hpp"

namespace sd::sim::replicas {

namespace {

class Run {
 public:
  explicit Run(Context& context) : context_(context), cluster_(context), faults_(context, cluster_) {
    for (Vid vid = 1; vid <= context.plan.objects; ++vid) owners_.emplace_back(context, cluster_, vid);
    cluster_.to_owner = [this](NodeId from, const Reply& reply) { owners_[reply.vid - 1].on_reply(from, reply); };
    cluster_.after_fetch_info = [this](NodeId to, const Request& request) { owners_[request.vid - 1].on_asked(to); };
  }

  void run() {
    constexpr std::uint64_t steps = 2500;
    while (context_.hash.steps() < steps && !context_.has_failed()) step();
    context_.calm = true;
    faults_.end();
    await_replies();
    query_all();
    if (context_.plan.drives) empty_drives();
    for (Owner& owner : owners_)
      for (const Host& at : cluster_.hosts) owner.inspect(at.id());
    await_replies();
    if (!context_.plan.drives)
      await("a job of a replica never ends", [&] {
        return std::ranges::all_of(cluster_.hosts, [](const Host& at) { return at.replica().under_way() == 0; });
      });
  }

 private:
  void end_step() {
    context_.hash.end_step({.at = context_.now, .input = "step"});
    if (const auto seed = Branching::on_step()) context_.random = Random(*seed);
  }

  void tick(Time passed) {
    cluster_.tick(passed);
    for (Owner& owner : owners_) owner.tick();
  }

  void step() {
    Owner& owner = owners_[context_.below(owners_.size())];
    const std::uint32_t choice = context_.below(200);
    if (choice < 3)
      faults_.strike();
    else if (choice < 8)
      cluster_.repeat_old_message();
    else if (choice < 14)
      owner.glance();
    else if (choice < 16)
      tick(milliseconds(context_.below(100)));
    else if (choice < 40 || (!cluster_.advance() && !owner.is_waiting()))
      owner.step();
    else if (cluster_.is_idle() && context_.one_in(4))
      tick(milliseconds(250));
    end_step();
  }

  void await(const std::string& failure, const std::function<bool()>& is_done) {
    const Time deadline = context_.now + seconds(90);
    for (; !context_.has_failed(); end_step()) {
      if (cluster_.advance()) continue;
      if (is_done()) return;
      if (cluster_.is_idle()) tick(milliseconds(500));
      if (context_.now > deadline) context_.fail(failure, Outcome::liveness);
    }
  }

  void await_replies() {
    await("a request gets no reply", [&] { return std::ranges::none_of(owners_, &Owner::is_waiting); });
  }

  void query_all() {
    for (Owner& owner : owners_) owner.peer();
    await_replies();
  }

  void empty_drives() {
    // This ends late pulls, which would make copies incomplete.
    cluster_.begin_epoch();
    await("a pull or repair never ends", [&] {
      return std::ranges::all_of(cluster_.hosts, [](const Host& at) { return at.replica().pulling() == 0; });
    });
    query_all();
    std::array<std::uint8_t, max_nodes> emptied{};
    for (Host& at : cluster_.hosts) {
      emptied[at.id() - 1] = std::ranges::max(at.disks().infos(), {}, &Disks::Info::objects).number;
      at.empty_drive(emptied[at.id() - 1]);
    }
    const auto is_emptied = [&](Host& at) {
      const auto staying = std::ranges::count_if(owners_, [&](const Owner& owner) { return !owner.can_move(at.id()); });
      const auto infos = at.disks().infos();
      return infos.size() == 1 ||
             std::cmp_less_equal(std::ranges::find(infos, emptied[at.id() - 1], &Disks::Info::number)->objects,
                                 staying);
    };
    await("a drive is never emptied", [&] { return std::ranges::all_of(cluster_.hosts, is_emptied); });
    query_all();
  }

  Context& context_;
  Cluster cluster_;
  Faults faults_;
  std::deque<Owner> owners_;
};

}  // namespace

Report run_seed(std::uint64_t seed, const Words& words, TraceSink* sink, bool remember_hashes) {
  Context context(plan_of(seed, words), seed, sink);
  Report& report = context.report;
  if (remember_hashes) context.hash.remember();
  context.trace("plan", [&] { return to_text(context.plan); });
  Run(context).run();
  report.simulated = context.now;
  report.hash = context.hash.value();
  report.steps = context.hash.steps();
  report.hashes = context.hash.after_step();
  return report;
}

}  // namespace sd::sim::replicas
