#include "apps/csi/node/file_system.hpp"

#include <blkid/blkid.h>
#include <fcntl.h>

#include "apps/child_process/child_process.hpp"
#include "core/api/bound_name.hpp"
#include "runtime/map/system.hpp"

namespace sd::csi {

namespace {

constexpr const char* formatting_attribute = "csi-formatting";

map::UniqueFd open_device(const std::string& device) {
  map::UniqueFd fd(::open(device.c_str(), O_RDONLY | O_EXCL | O_CLOEXEC));
  if (!fd && errno == EBUSY) refuse(Code::ABORTED, "{} is mounted elsewhere, or a program is using it", device);
  if (!fd) map::throw_errno("cannot open " + device);
  return fd;
}

// Of a file system, partition table or the like. Empty if there is none, or mkfs has not completed it.
std::string signature_of(const std::string& device) {
  const map::UniqueFd fd = open_device(device);
  const std::shared_ptr<blkid_struct_probe> probe(blkid_new_probe(), blkid_free_probe);
  const char* type = "";
  if (!probe || blkid_probe_set_device(probe.get(), fd.get(), 0, 0) != 0 ||
      blkid_probe_enable_partitions(probe.get(), 1) != 0 || blkid_do_safeprobe(probe.get()) < 0)
    refuse(Code::INTERNAL, "{} cannot be read, or has several signatures; run `dog vdi check` and `wipefs`", device);
  if (blkid_probe_lookup_value(probe.get(), "TYPE", &type, nullptr) != 0)
    blkid_probe_lookup_value(probe.get(), "PTTYPE", &type, nullptr);
  // mkfs.ext4 writes its superblock last, but mkfs.xfs first.
  constexpr off_t sb_inprogress = 126;
  char in_progress = 0;
  if (std::string_view(type) == "xfs" && ::pread(fd.get(), &in_progress, 1, sb_inprogress) != 1)
    map::throw_errno("cannot read " + device);
  return in_progress != 0 ? "" : type;
}

bool holds_no_data(Session& session, const std::string& vdi, std::uint64_t size) {
  const std::uint64_t objects = (size + limits::object_size - 1) / limits::object_size;
  for (std::uint64_t first = 0; first < objects; first += client::max_mapped_objects) {
    const auto count = static_cast<std::uint32_t>(std::min<std::uint64_t>(objects - first, client::max_mapped_objects));
    if (session.data(client::VdiMap{vdi, first, count}) != std::string((count + 7) / 8, 0)) return false;
  }
  return true;
}

// The features are those of the oldest supported kernel, not the defaults of a newer mkfs.
void make_file_system(const std::string& device, const std::string& type) {
  const std::string ext4_features =
      "none,has_journal,ext_attr,resize_inode,dir_index,filetype,extent,64bit,flex_bg,sparse_super,large_file,"
      "huge_file,dir_nlink,extra_isize,metadata_csum";
  if (type == "xfs")
    run_tool({"mkfs.xfs", "-qK", "-s", "size=4096", "-m", "bigtime=1,inobtcount=1,reflink=1,rmapbt=0", "-i",
              "nrext64=0", device});
  else  // without the second -E option, the kernel would fill the inode tables with zeros
    run_tool({"mkfs.ext4", "-q", "-m0", "-b4096", "-I256", "-i16384", "-O", ext4_features, "-E",
              "nodiscard,assume_storage_prezeroed=1", device});
  if (::fsync(open_device(device).get()) != 0) map::throw_errno("cannot flush " + device);
}

}  // namespace

std::string prepare_device(Session& session, const map::Mapping& mapping, const Access& access) {
  const std::string device = mapping.device(), vdi = client::bound_name(mapping.vdi, mapping.identity);
  const auto attributes = session.report<client::AttributeList>(client::VdiAttributes{vdi}).attributes;
  bool formatting = std::ranges::count(attributes, formatting_attribute, &client::AttributeEntry::key) > 0;
  std::string type = access.block ? "" : signature_of(device);
  if (!access.block && type.empty()) {
    if (!formatting && !holds_no_data(session, vdi, mapping.size))
      refuse(Code::FAILED_PRECONDITION,
             "volume '{}' holds data but no readable file system, so it is not formatted; examine it with `dog vdi "
             "check`, or restore a snapshot",
             mapping.name);
    if (access.read_only)
      refuse(Code::FAILED_PRECONDITION, "volume '{}' is empty; fill it before using it read-only", mapping.name);
    if (std::exchange(formatting, true))
      run_tool({"blkdiscard", "-f", device});  // a trimmed range reads as zeros
    else
      session.call(client::VdiSetAttribute{vdi, formatting_attribute, mapping.holder});
    type = access.file_system.empty() ? "ext4" : access.file_system;
    make_file_system(device, type);
  }
  if (formatting)
    session.call(client::VdiSetAttribute{vdi, formatting_attribute, "", true}, {client::SdError::not_found});
  if (access.block) return {};
  if (access.file_system.empty() ? type != "ext4" && type != "xfs" : type != access.file_system)
    refuse(Code::FAILED_PRECONDITION, "volume '{}' holds {}; set the fstype to match, or use volumeMode: Block",
           mapping.name, type);
  constexpr int errors_corrected = 3;
  if (type == "ext4" && !access.read_only && !formatting) run_tool({"e2fsck", "-p", device}, errors_corrected);
  return type;
}

void grow_file_system(const Mount& writable) {
  if (writable.file_system == "xfs")
    run_tool({"xfs_growfs", writable.path});
  else
    run_tool({"resize2fs", writable.device});
}

void run_tool(std::vector<std::string> words, int worst_code) {
  constexpr std::size_t max_output = 1000;
  const std::string name = words.front();
  words.insert(words.begin(), {"setpriv", "--pdeathsig=KILL"});
  std::string output;
  const auto keep = [&](std::string_view line) { output += line.substr(0, max_output - output.size()); };
  const int code = run_child(words, {.on_line = keep, .merge_errors = true});
  std::ranges::replace(output, '\n', ' ');
  if (code < 0 || code > worst_code) refuse(Code::INTERNAL, "{} failed: {}", name, output);
}

}  // namespace sd::csi
