#include "apps/csi/controller/create_volume.hpp"

#include "apps/csi/names.hpp"
#include "apps/csi/protocol/server.hpp"

namespace sd::csi {

namespace {

class Creation {
 public:
  explicit Creation(const v1::CreateVolumeRequest& request)
      : range_(request.capacity_range()),
        from_(request.volume_content_source()),
        source_(from_.has_snapshot() ? from_.snapshot().snapshot_id() : from_.volume().volume_id()),
        wanted_(read_parameters(request.parameters())),
        token_(fingerprint(wanted_.text() + "/" + source_)),
        id_(id_for(own_prefix, request.name())),
        draft_(
            fmt::format("{}{}{:x}", id_, draft_mark,
                        fingerprint(fmt::format("{} {} {}", token_, range_.required_bytes(), range_.limit_bytes())))) {
    if (request.has_volume_content_source()) require(source_, "ID of its source");
    for (const auto& capability : request.volume_capabilities())
      if (const Access access = access_of(capability); !access.block)  // what mkfs needs, with a journal
        least_ = std::max<std::uint64_t>(least_, (access.file_system == "xfs" ? 300 : 16) << 20);
  }

  client::VdiEntry run(Session& session, SpaceCheck& space) const {
    auto volume = session.find(id_);
    if (!volume) {
      if (!session.find(draft_)) begin(session, space);
      complete_or_discard(session);
      volume = session.volume(id_);
    }
    if (volume->status.details.token != token_ || !is_in(range_, volume->size) || volume->size < least_)
      refuse(Code::ALREADY_EXISTS, "volume '{}' exists with another size, source or parameters; choose another name",
             id_);
    return *volume;
  }

 private:
  void begin(Session& session, SpaceCheck& space) const {
    space.expect_space(session, wanted_.pool);
    session.call(source_.empty() ? client::SdRequest(empty_volume()) : client::SdRequest(clone(session)),
                 {client::SdError::vdi_exist});
  }

  client::VdiCreate empty_volume() const {
    constexpr std::uint64_t default_size = 1U << 30;
    const bool takes_default = range_.required_bytes() == 0 && is_in(range_, default_size);
    client::VdiCreate create{draft_, takes_default ? default_size : size_in(range_, least_), 0, 0, wanted_.pool};
    if (wanted_.redundancy) {
      create.copies = wanted_.redundancy->size();
      create.policy = wanted_.redundancy->policy();
    }
    return create;
  }

  client::VdiClone clone(Session& session) const {
    const std::uint64_t size = (from_.has_snapshot() ? session.snapshot(source_) : session.volume(source_)).size;
    if (range_.required_bytes() != 0 ? size_in(range_, least_) < size : !is_in(range_, size))
      refuse(Code::OUT_OF_RANGE, "'{}' has {} bytes; request at least that size", source_, size);
    // The cluster would refuse only after the clone has taken a hidden snapshot of its source.
    expect_to_fit(pool_named(session, wanted_.pool), wanted_, size_in(range_, std::max(size, least_)));
    return {source_, draft_, wanted_.pool};
  }

  // A clone begins with the size and redundancy of its source, and shares data in the source's pool.
  void adapt_clone(Session& session) const {
    session.await_cut(draft_);
    const client::VdiEntry draft = session.volume(draft_);
    if (const std::uint64_t size = size_in(range_, std::max(draft.size, least_)); size > draft.size)
      session.call(client::VdiResize{draft_, size});
    const client::PoolEntry pool = pool_named(session, wanted_.pool);
    const Redundancy redundancy = wanted_.redundancy.value_or(redundancy_of(pool.copies, pool.policy));
    if (redundancy != redundancy_of(draft.copies, draft.policy) || draft.status.weak ||
        !draft.status.details.shared_pool.empty())
      session.call(client::VdiAlterCopy{draft_, redundancy.size(), redundancy.policy(), pool.name});
  }

  void complete_or_discard(Session& session) const try {
    if (!source_.empty()) adapt_clone(session);
    if (!source_.empty() || wanted_.min_copies != 0) session.call(client::SetMinCopies{draft_, wanted_.min_copies});
    cluster::VdiProperties properties{.limits = wanted_.limits, .token = token_};
    // Only if it changes, so that other classes still work with an older cluster.
    if (wanted_.durable_writes != session.volume(draft_).status.details.durable_writes)
      properties.durable_writes = wanted_.durable_writes;
    session.call(client::VdiSet{draft_, properties});
    session.call(client::VdiRename{draft_, id_});
  } catch (const Refusal& refusal) {
    if (!refusal.is_final()) throw;
    session.call(client::VdiDelete{.name = draft_, .keep_s = 0}, {client::SdError::no_vdi});
    if (!session.find(id_)) throw;  // else a reply was lost, or another controller was faster
  }

  const v1::CapacityRange& range_;
  const v1::VolumeContentSource& from_;
  const std::string source_;  // empty: none
  const Parameters wanted_;
  const std::uint64_t token_;
  const std::string id_, draft_;
  std::uint64_t least_ = limits::sector_size;
};

}  // namespace

v1::VolumeResponse create_volume(const ClusterAccess& cluster, SpaceCheck& space,
                                 const v1::CreateVolumeRequest& request) {
  require(request.name(), "name");
  require(!request.volume_capabilities().empty(), "volume capability");
  expect_no_parameters(request.mutable_parameters(), "VolumeAttributesClass");
  if (request.has_accessibility_requirements())
    refuse(Code::INVALID_ARGUMENT, "every node can reach every volume; remove the topology requirements");
  const Creation creation(request);
  Session session(cluster);
  const client::VdiEntry made = creation.run(session, space);
  if (session.report<client::MinCopiesReport>(client::GetMinCopies{made.name}).no_spare)
    log_line(
        fmt::format("warning: writes to volume '{}' stop whenever one node is down, because min-copies leaves no "
                    "spare replica; give its StorageClass more redundancy, or min-copies: auto",
                    made.name));
  v1::VolumeResponse reply;
  v1::Volume& volume = *reply.mutable_volume();
  volume.set_volume_id(made.name);
  volume.set_capacity_bytes(made.size);
  if (request.has_volume_content_source()) *volume.mutable_content_source() = request.volume_content_source();
  return reply;
}

}  // namespace sd::csi
