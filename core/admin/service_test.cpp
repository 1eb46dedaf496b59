#include "core/admin/service_test.hpp"

#include "core/admin/permission.hpp"
#include "core/volume/check.hpp"

namespace sd::client {
namespace service_test {

TEST_F(ServiceTest, NothingButQueriesAndFormatWorksBeforeTheFormat) {
  backend.join(1, 1);
  EXPECT_EQ(error_of(ReadVdis{}, reference_version), SdError::wait_for_format);
  EXPECT_EQ(error_of(VdiCreate{"a", mb, 0}), SdError::wait_for_format);
  EXPECT_EQ(error_of(VdiRead{"a", 0, 1}), SdError::wait_for_format);
  const auto info = decode_cluster_info(data_of(StatCluster{}, reference_version));
  ASSERT_TRUE(info);
  EXPECT_EQ(info->status, ReferenceClusterInfo::State::wait_for_format);
  EXPECT_EQ(ask(MakeFs{1, 0, 0, ""}), ResponseResult(Success{}));
  EXPECT_EQ(decode_cluster_info(data_of(StatCluster{}, reference_version))->status, ReferenceClusterInfo::State::ok);
}

// A node that was part of a formatted cluster, and has met no other since it started.
TEST_F(ServiceTest, ANodeWithoutALeaderSaysNeitherThatThereIsNoFormatNorThatThereAreNoDisks) {
  backend.status_.leader_id = 0;
  EXPECT_EQ(error_of(VdiCreate{"a", mb, 0}), SdError::again);
  EXPECT_EQ(error_of(VdiList{}), SdError::again);
  const auto report = bincode::from_bytes<CheckReport>(data_of(ClusterCheck{}));
  ASSERT_TRUE(report);
  for (const Finding& finding : report->findings)
    EXPECT_EQ(finding.text.find("format"), std::string::npos) << finding.text;
  EXPECT_FALSE(report->findings.empty());
}

TEST_F(ServiceTest, FormatRefusesWhatTheNodesCannotHold) {
  EXPECT_EQ(error_of(MakeFs{1, 0, 0, ""}), SdError::halt);
  backend.join(1, 7);
  backend.join(2, 7);
  EXPECT_EQ(error_of(MakeFs{2, 0, 0, ""}), SdError::halt);
  EXPECT_EQ(error_of(MakeFs{1, 0x21, 0, ""}), SdError::invalid_parms) << "strips in three zones";
  EXPECT_EQ(error_of(MakeFs{1, 0, 1, ""}), SdError::no_support);
  EXPECT_EQ(error_of(MakeFs{1, 0, 0, "heap"}), SdError::no_store);
  EXPECT_EQ(error_of(MakeFs{1, 0, 0, "tree"}), SdError::no_store) << "its members are of the first level";
  EXPECT_FALSE(backend.state().formatted);
}

TEST_F(ServiceTest, FormattingAgainNeedsForceAndAClientThatKnowsOfIt) {
  format();
  create("a", mb);
  EXPECT_EQ(error_of(MakeFs{1, 0, 0, ""}), SdError::invalid_parms);
  EXPECT_EQ(error_of(MakeFs{1, 0, format_force, ""}, reference_version), SdError::invalid_parms);
  EXPECT_EQ(ask(MakeFs{1, 0, format_force, ""}), ResponseResult(Success{}));
  EXPECT_EQ(error_of(VdiRead{"a", 0, 1}), SdError::no_vdi);
}

TEST_F(ServiceTest, DisksAreCreatedFoundAndDeleted) {
  format();
  NewVdi request;
  request.name = "disk";
  request.vdi_size = 20 * mb;
  request.copies = 2;
  const auto created = ask(request, reference_version);
  ASSERT_TRUE(std::holds_alternative<VdiId>(created));
  const VdiId vdi = std::get<VdiId>(created);
  EXPECT_EQ(vdi.copies, 2);
  EXPECT_EQ(vdi.vdi_id, first_vid_for("disk"));
  EXPECT_EQ(error_of(request, reference_version), SdError::vdi_exist);
  EXPECT_EQ(ask(GetVdiInfo{"disk", "", 0}, reference_version), ResponseResult(vdi));
  EXPECT_EQ(error_of(GetVdiInfo{"disk", "tag", 0}, reference_version), SdError::no_tag);
  EXPECT_EQ(data_of(ReadVdis{}, reference_version), vdi_bitmap(std::vector<Vid>{vdi.vdi_id}));
  EXPECT_EQ(error_of(DelVdi{"disk", 5}, reference_version), SdError::no_tag);
  EXPECT_EQ(ask(DelVdi{"disk", 0}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(error_of(GetVdiInfo{"disk", "", 0}, reference_version), SdError::no_vdi);
  EXPECT_EQ(data_of(ReadVdis{}, reference_version), vdi_bitmap({}));
}

TEST_F(ServiceTest, BadNamesAndSizesAreRefused) {
  format();
  for (const std::string& name :
       {std::string(), std::string(256, 'a'), std::string("a\nb"), std::string("a\0b", 3), std::string("\x7f"),
        std::string("a@b"), std::string("\xc2\x9b"), std::string("a\xe2\x80\xae")})
    EXPECT_EQ(error_of(VdiCreate{name, mb, 0}), SdError::invalid_parms) << name;
  for (const std::uint64_t size : {std::uint64_t{0}, std::uint64_t{1}, mb + 1, limits::max_vdi_size + 512, UINT64_MAX})
    EXPECT_EQ(error_of(VdiCreate{"a", size, 0}), SdError::invalid_parms) << size;
  EXPECT_EQ(error_of(VdiCreate{"a", mb, 32}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiCreate{"a", mb, 4}), SdError::halt);
  EXPECT_TRUE(backend.state().vdis.empty());
  create(std::string(255, 'a'), limits::max_vdi_size);
}

TEST_F(ServiceTest, ClientsOfTheReferenceThatAlwaysAskForThreeCopiesGetWhatThereIs) {
  format(1);
  NewVdi request;
  request.name = "disk";
  request.vdi_size = mb;
  request.copies = 3;
  const auto created = ask(request, reference_version);
  ASSERT_TRUE(std::holds_alternative<VdiId>(created));
  EXPECT_EQ(std::get<VdiId>(created).copies, 1);
}

TEST_F(ServiceTest, WhatIsWrittenByNameIsReadBack) {
  format();
  create("a", 8 * mb);
  EXPECT_EQ(ask(VdiWrite{"a", 4 * mb - 2, true, {}}, own_version, "abcd"), ResponseResult(Success{}));
  EXPECT_EQ(backend.done.back().kind, IoRequest::Kind::write);
  EXPECT_TRUE(backend.done.back().fua);
  EXPECT_EQ(data_of(VdiRead{"a", 4 * mb - 3, 6}), std::string("\0abcd\0", 6));
  EXPECT_EQ(ask(VdiFlush{"a"}), ResponseResult(Success{}));
  EXPECT_EQ(backend.done.back().kind, IoRequest::Kind::flush);
  EXPECT_EQ(error_of(VdiRead{"a", 8 * mb, 1}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiRead{"a", UINT64_MAX, 2}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiRead{"a", 0, UINT32_MAX}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiWrite{"a", 8 * mb - 1, false, {}}, own_version, "xy"), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiWrite{"b", 0, false, {}}, own_version, "xy"), SdError::no_vdi);
  EXPECT_EQ(data_of(VdiRead{"a", 8 * mb, 0}), "");
}

TEST_F(ServiceTest, ObjectsAreWindowsOnTheDisk) {
  format();
  const Vid vid = create("a", 6 * mb);
  const auto object = [&](std::uint32_t index) { return Oid::data(vid, index).value; };
  EXPECT_EQ(ask(WriteObj{object(1), 10, {}}, reference_version, "xyz"), ResponseResult(Obj{3, 10}));
  EXPECT_EQ(data_of(VdiRead{"a", 4 * mb + 10, 3}), "xyz");
  CreateAndWriteObj create_and_write;
  create_and_write.oid = object(0);
  EXPECT_EQ(ask(create_and_write, reference_version, "q"), ResponseResult(Obj{3, 0}));
  EXPECT_EQ(data_of(ReadObj{object(1), 9, 4}, reference_version), std::string("\0xyz", 4));
  EXPECT_EQ(data_of(ReadObj{object(1), 0, 0}, reference_version).size(), 4 * mb) << "also behind the end of the disk";
  EXPECT_EQ(data_of(ReadObj{object(1), 3 * mb, 16}, reference_version), std::string(16, '\0'));
  EXPECT_EQ(error_of(ReadObj{object(2), 0, 1}, reference_version), SdError::no_obj);
  EXPECT_EQ(error_of(ReadObj{object(0), 4 * mb, 1}, reference_version), SdError::invalid_parms);
  EXPECT_EQ(error_of(WriteObj{object(0), 4 * mb - 1, {}}, reference_version, "xy"), SdError::invalid_parms);
  EXPECT_EQ(error_of(WriteObj{object(1), 2 * mb - 1, {}}, reference_version, "xy"), SdError::invalid_parms);
  EXPECT_EQ(error_of(ReadObj{Oid::data(vid + 1, 0).value, 0, 1}, reference_version), SdError::no_vdi);
  EXPECT_EQ(ask(DiscardObj{object(1), 11, 1}, reference_version), ResponseResult(Obj{3, 11}));
  EXPECT_EQ(data_of(ReadObj{object(1), 10, 3}, reference_version), std::string("x\0z", 3));
  EXPECT_EQ(ask(RemoveObj{object(1)}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.done.back().length, 2 * mb);
  EXPECT_EQ(data_of(ReadObj{object(1), 10, 3}, reference_version), std::string(3, '\0'));
  create_and_write.cow_oid = 1;
  EXPECT_EQ(error_of(create_and_write, reference_version, "q"), SdError::no_support);
}

TEST_F(ServiceTest, InodesAreMadeFromTheState) {
  format();
  const Vid vid = create("a", 6 * mb);
  ReferenceInode inode;
  inode.name = "a";
  inode.vdi_size = 6 * mb;
  inode.nr_copies = 3;
  inode.vdi_id = vid;
  inode.mapped = 2;
  EXPECT_EQ(data_of(ReadObj{Oid::inode(vid).value, 0, 0}, reference_version), encode(inode));
  EXPECT_EQ(data_of(ReadObj{Oid::inode(vid).value, 8, 1}, reference_version), "a");
  EXPECT_EQ(error_of(WriteObj{Oid::inode(vid).value, 0, {}}, reference_version, "x"), SdError::read_only);
  EXPECT_EQ(error_of(ReadObj{Oid::vmstate_bit, 0, 1}, reference_version), SdError::no_obj);
}

TEST_F(ServiceTest, ClientsOfTheReferenceSeeAndCloneSnapshots) {
  format();
  create("a", mb);
  ask(Snapshot{"a", "monday"}, reference_version);
  const Vid base = std::get<VdiId>(ask(GetVdiInfo{"a", "monday", 0}, reference_version)).vdi_id;
  EXPECT_TRUE(data_of(ReadVdis{}, reference_version) ==
              vdi_bitmap(std::vector<Vid>{base, backend.state().find("a")->vid}));
  EXPECT_EQ(data_of(ReadObj{Oid::inode(base).value, 17, 6}, reference_version), "monday");
  EXPECT_EQ(error_of(WriteObj{Oid::data(base, 0).value, 0, {}}, reference_version, "x"), SdError::no_vdi);
  EXPECT_EQ(error_of(NewVdi{"b", mb, base + 100}, reference_version), SdError::no_base_vdi);
  EXPECT_EQ(error_of(NewVdi{"b", 2 * mb, base}, reference_version), SdError::invalid_parms);
  const Vid clone = std::get<VdiId>(ask(NewVdi{"b", mb, base}, reference_version)).vdi_id;
  EXPECT_EQ(backend.state().find(clone)->parent, base);
}

TEST_F(ServiceTest, LocksExcludeUntilReleased) {
  format();
  create("a", mb);
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(LockVdi{"a", 0}, reference_version)));
  EXPECT_EQ(error_of(LockVdi{"a", 0}, reference_version), SdError::vdi_locked);
  EXPECT_EQ(error_of(LockVdi{"a", 1}, reference_version), SdError::vdi_locked);
  EXPECT_EQ(ask(ReleaseVdi{"a"}, reference_version), ResponseResult(Success{}));
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(LockVdi{"a", 1}, reference_version)));
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(LockVdi{"a", 1}, reference_version)));
  EXPECT_EQ(ask(VdiDelete{"a"}), ResponseResult(Success{}));
  create("a", mb);
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(LockVdi{"a", 0}, reference_version))) << "a new disk is not locked";
}

TEST_F(ServiceTest, AVdiOnlyGrows) {
  format();
  const Vid vid = create("a", 4 * mb);
  EXPECT_EQ(error_of(VdiRead{"a", 4 * mb, 512}), SdError::invalid_parms);
  EXPECT_EQ(ask(VdiResize{"a", 6 * mb}), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().find(vid)->size, 6 * mb);
  EXPECT_TRUE(std::holds_alternative<Data>(ask(VdiRead{"a", 4 * mb, 512})));
  EXPECT_EQ(ask(VdiResize{"a", 6 * mb}), ResponseResult(Success{})) << "asked for again, it is done";
  for (const std::uint64_t size : {std::uint64_t{0}, 4 * mb, 6 * mb + 1, limits::max_vdi_size + 512})
    EXPECT_EQ(error_of(VdiResize{"a", size}), SdError::invalid_parms) << size;
  EXPECT_EQ(error_of(VdiResize{"b", 8 * mb}), SdError::no_vdi);
  EXPECT_EQ(backend.state().find(vid)->size, 6 * mb);
}

TEST_F(ServiceTest, ALongDiscardIsDoneInStepsAndAnsweredOnce) {
  format();
  create("a", 200 * mb);
  EXPECT_EQ(ask(VdiDiscard{"a", mb, 150 * mb}), ResponseResult(Success{}));
  ASSERT_EQ(backend.done.size(), 3u);
  std::uint64_t next = mb;
  for (const IoRequest& step : backend.done) {
    EXPECT_EQ(step.kind, IoRequest::Kind::zero);
    EXPECT_EQ(step.offset, next);
    next += step.length;
  }
  EXPECT_EQ(next, 151 * mb);
}

TEST_F(ServiceTest, FailuresOfTheBackendReachTheClient) {
  format();
  const Vid vid = create("a", mb);
  backend.refuse_with = Status::unavailable;
  backend.status_.serving = false;
  backend.status_.trouble = "no lease";
  const auto result = ask(VdiRead{"a", 0, 512});
  ASSERT_TRUE(std::holds_alternative<Failure>(result));
  EXPECT_EQ(std::get<Failure>(result).error, SdError::again);
  EXPECT_THAT(std::get<Failure>(result).message, HasSubstr("no lease"));
  backend.refuse_with = Status::no_space;
  EXPECT_EQ(error_of(WriteObj{Oid::data(vid, 0).value, 0, {}}, reference_version, "x"), SdError::no_space);
  backend.refuse_with = Status::unavailable;
  EXPECT_EQ(error_of(VdiDelete{"a"}), SdError::again);
  backend.busy = true;
  EXPECT_EQ(error_of(VdiDelete{"a"}), SdError::again);
  EXPECT_EQ(error_of(VdiRead{"a", 0, 512}), SdError::again);
}

TEST_F(ServiceTest, AShutClusterAnswersQueriesOnly) {
  format();
  create("a", mb);
  EXPECT_EQ(ask(ShutdownCluster{}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(error_of(VdiRead{"a", 0, 512}), SdError::shutdown);
  EXPECT_EQ(error_of(VdiCreate{"b", mb, 0}), SdError::shutdown);
  const auto report = bincode::from_bytes<ClusterReport>(data_of(ClusterStatus{}));
  ASSERT_TRUE(report);
  EXPECT_TRUE(report->shut_down);
}

TEST_F(ServiceTest, OwnRequestsNeedTheOwnVersion) {
  EXPECT_EQ(error_of(ClusterStatus{}, reference_version), SdError::no_support);
  const std::string bytes = frame(encode_request({own_version + 1, 0, 1}, StatSheep{}));
  send(bytes);
  const auto answers = responses();
  ASSERT_EQ(answers.size(), 1u);
  EXPECT_EQ(std::get<Failure>(answers[0].result).error, SdError::ver_mismatch);
}

TEST_F(ServiceTest, WhatIsMissingIsRefusedNotIgnored) {
  format();
  const std::vector<SdRequest> missing = {Unsupported{24}, Unsupported{65}};
  for (const auto& request : missing)
    EXPECT_EQ(error_of(request, reference_version), SdError::no_support) << request.index();
}

TEST_F(ServiceTest, ReweightChangesOnlyAWeightThatGoesBySize) {
  format();
  EXPECT_EQ(ask(Reweight{}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().member(1)->vnodes, 128);
  backend.by_size = 300;
  EXPECT_EQ(ask(Reweight{}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().member(1)->vnodes, 300);
}

TEST_F(ServiceTest, TheCacheIsShownAndEmptied) {
  backend.status_.cache_size = 1 << 20;
  backend.status_.cache_used = 8192;
  const auto entries = [&] {
    const std::string info = data_of(GetCacheInfo{}, reference_version);
    EXPECT_EQ(info.size(), 64u);
    return bincode::from_bytes<std::uint64_t>(info.substr(0, 8));
  };
  EXPECT_EQ(entries(), 2u);
  EXPECT_EQ(ask(CachePurge{}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(entries(), 0u);
}

TEST_F(ServiceTest, RecoveryEndsAtNobodysWord) {
  format();
  const Epoch clean = backend.state().epoch();
  EXPECT_EQ(ask(CompleteRecovery{clean}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(error_of(CompleteRecovery{clean + 1}), SdError::invalid_epoch);
  ASSERT_EQ(ask(SetNodeWeights{{{backend.state().members.begin()->first, 7}}}), ResponseResult(Success{}));
  EXPECT_EQ(error_of(CompleteRecovery{clean + 1}), SdError::incomplete);
}

TEST_F(ServiceTest, TheLogLevelIsOneOfSyslog) {
  EXPECT_EQ(bincode::from_bytes<std::uint32_t>(data_of(GetLogLevel{})), 6u);
  EXPECT_EQ(ask(SetLogLevel{7}), ResponseResult(Success{}));
  EXPECT_EQ(backend.level, LogLine::Level::debug);
  EXPECT_EQ(ask(SetLogLevel{5}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.level, LogLine::Level::warning) << "what is above it is not left out";
  EXPECT_EQ(error_of(SetLogLevel{8}), SdError::invalid_parms);
  EXPECT_EQ(bincode::from_bytes<std::uint32_t>(data_of(GetLogLevel{})), 4u);
}

TEST_F(ServiceTest, AttributesAreKeptWithTheirDisk) {
  format();
  ask(VdiCreate{"disk", 8u << 20, 2, 0});
  EXPECT_EQ(ask(VdiSetAttribute{"disk", "owner", "ann", false, false}), ResponseResult(Success{}));
  EXPECT_EQ(error_of(VdiSetAttribute{"disk", "owner", "eve", false, true}), SdError::vdi_exist);
  EXPECT_EQ(error_of(VdiSetAttribute{"disk", "", "x", false, false}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiSetAttribute{"disk", "k", std::string(limits::max_attribute_value + 1, 'v'), false, false}),
            SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiSetAttribute{"disk", "other", "", true, false}), SdError::not_found);
  const auto list = bincode::from_bytes<AttributeList>(data_of(VdiAttributes{"disk"}));
  ASSERT_EQ(list->attributes.size(), 1u);
  EXPECT_EQ(list->attributes[0].key + "=" + list->attributes[0].value, "owner=ann");
  EXPECT_EQ(ask(VdiSetAttribute{"disk", "owner", "", true, false}), ResponseResult(Success{}));
  EXPECT_TRUE(bincode::from_bytes<AttributeList>(data_of(VdiAttributes{"disk"}))->attributes.empty());
}

// The number that a disk with these contents names for an object says where its data come from; a disk that shows only
// a part of them names itself.
TEST_F(ServiceTest, SourcesTellEqualObjectsFromOthers) {
  format();
  ask(VdiCreate{"disk", 16u << 20, 2, 0});
  const Vid vid = backend.state().find("disk")->vid;
  ask(VdiWrite{"disk", 5u << 20, false, {}}, own_version, "x");
  const auto sources = [&](const std::string& name, std::uint64_t first, std::uint32_t count) {
    const std::string bytes = data_of(VdiSources{name, first, count});
    std::vector<Vid> found(bytes.size() / sizeof(Vid));
    std::memcpy(found.data(), bytes.data(), bytes.size());
    return found;
  };
  EXPECT_EQ(sources("disk", 0, 4), (std::vector<Vid>{0, vid, 0, 0}));
  EXPECT_EQ(sources("disk", 1, 1), (std::vector<Vid>{vid}));
  EXPECT_EQ(error_of(VdiSources{"disk", 3, 2}), SdError::invalid_parms);
}

TEST_F(ServiceTest, WeightsAreForNodesThatStoreData) {
  format();
  EXPECT_EQ(ask(SetNodeWeights{{{1, 64}}}), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().member(1)->vnodes, 64);
  EXPECT_EQ(error_of(SetNodeWeights{{{99, 64}}}), SdError::not_found);
  EXPECT_EQ(error_of(SetNodeWeights{{{1, 0}}}), SdError::invalid_parms);
  EXPECT_EQ(error_of(SetNodeWeights{}), SdError::invalid_parms);
}

TEST_F(ServiceTest, SnapshotsAreDisksThatNeverChange) {
  format();
  ask(VdiCreate{"disk", 8u << 20, 2, 0});
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(VdiSnapshot{"disk", "t"})));
  EXPECT_EQ(ask(Snapshot{"disk", "u"}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(error_of(VdiSnapshot{"disk", "t"}), SdError::vdi_exist);
  EXPECT_EQ(error_of(VdiSnapshot{"disk", "a@b"}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiSnapshot{"disk@t", "v"}), SdError::read_only);
  EXPECT_EQ(error_of(VdiWrite{"disk@t", 0, false, {}}), SdError::read_only);
  EXPECT_EQ(error_of(VdiResize{"disk@t", 16u << 20}), SdError::read_only);
  EXPECT_EQ(error_of(VdiRead{"disk@x", 0, 512}), SdError::no_tag);
  EXPECT_EQ(data_of(VdiRead{"disk@t", 0, 512}), std::string(512, '\0'));
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(GetVdiInfo{"disk", "t", 0}, reference_version)));
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(VdiClone{"disk@t", "copy"})));
  EXPECT_EQ(error_of(VdiClone{"disk", "copy"}), SdError::vdi_exist);
  EXPECT_TRUE(std::holds_alternative<VdiId>(ask(VdiRollback{"disk", "u"})));
  EXPECT_EQ(error_of(VdiRollback{"disk", "x"}), SdError::no_tag);
  EXPECT_EQ(error_of(VdiRename{"disk", "copy"}), SdError::vdi_exist);
  EXPECT_EQ(error_of(VdiShrink{"disk", 16u << 20}), SdError::invalid_parms);
  EXPECT_EQ(ask(VdiRename{"disk", "other"}), ResponseResult(Success{}));
  const auto tree = bincode::from_bytes<VdiTreePage>(data_of(VdiTree{}));
  ASSERT_TRUE(tree);
  std::vector<std::string> names;
  for (const VdiTreeNode& node : tree->nodes) names.push_back(node.name);
  std::ranges::sort(names);
  EXPECT_EQ(names, (std::vector<std::string>{"copy", "other", "other@t", "other@u"}));
  EXPECT_EQ(ask(VdiFlush{"other@t"}), ResponseResult(Success{})) << "whoever flushes what he has open";
  EXPECT_EQ(ask(VdiDelete{"other@t"}), ResponseResult(Success{}));
}

TEST_F(ServiceTest, ANodeIsStoppedFromAfar) {
  EXPECT_EQ(ask(KillNode{}, reference_version), ResponseResult(Success{}));
  EXPECT_TRUE(backend.stopped);
}

TEST_F(ServiceTest, ADiskIsLockedOnceAndNotDeletedThen) {
  format();
  create("a", mb);
  EXPECT_EQ(error_of(VdiUnlock{"a"}), SdError::vdi_not_locked);
  EXPECT_EQ(ask(VdiLock{"a"}), ResponseResult(Success{}));
  EXPECT_EQ(error_of(VdiLock{"a"}), SdError::vdi_locked);
  EXPECT_EQ(error_of(LockVdi{"a", 0}, reference_version), SdError::vdi_locked);
  EXPECT_EQ(error_of(DelVdi{"a", 0}, reference_version), SdError::vdi_locked);
  const auto page = bincode::from_bytes<VdiPage>(data_of(VdiList{0, "a"}));
  ASSERT_TRUE(page && page->vdis.size() == 1);
  EXPECT_NE(page->vdis[0].lock, 0u);
  EXPECT_EQ(page->vdis[0].lock_client, 0u) << "an operator's";
  EXPECT_EQ(ask(VdiUnlock{"a"}), ResponseResult(Success{}));
  EXPECT_EQ(ask(VdiLock{"a"}), ResponseResult(Success{}));
  EXPECT_EQ(ask(VdiDelete{"a", true}), ResponseResult(Success{}));
}

TEST_F(ServiceTest, AMapSaysWhichObjectsHoldData) {
  format();
  create("a", 40 * mb);
  EXPECT_EQ(ask(VdiWrite{"a", 9 * mb, false, {}}, own_version, "x"), ResponseResult(Success{}));
  EXPECT_EQ(data_of(VdiMap{"a", 0, 10}), std::string({'\x04', '\0'}));
  EXPECT_EQ(data_of(VdiMap{"a", 2, 1}), "\x01");
  for (const VdiMap& wrong : {VdiMap{"a", 0, 0}, VdiMap{"a", 0, 11}, VdiMap{"a", 10, 1}, VdiMap{"a", UINT64_MAX, 2}})
    EXPECT_EQ(error_of(wrong), SdError::invalid_parms);
}

TEST_F(ServiceTest, AnObjectIsTracked) {
  format();
  create("a", 8 * mb);
  const auto places = bincode::from_bytes<ObjectPlaces>(data_of(VdiTrack{"a", 1}));
  ASSERT_TRUE(places && !places->epochs.empty());
  EXPECT_EQ(places->epochs.back().nodes.size(), 3u);
  EXPECT_THAT(places->epochs.back().away, IsEmpty());
  EXPECT_EQ(error_of(VdiTrack{"a", 2}), SdError::invalid_parms);
}

TEST_F(ServiceTest, QueriesOfTheReferenceAreAnswered) {
  format();
  backend.apply(cluster::Remove{3, 1, false});
  EXPECT_EQ(ask(StatSheep{}, reference_version), ResponseResult(NodeInfo{2, 1000, 600}));
  EXPECT_EQ(ask(Stat{}, reference_version), ResponseResult(NodeInfo{2, 1000, 600}));
  const auto nodes = ask(GetNodeList{}, reference_version);
  ASSERT_TRUE(std::holds_alternative<NodeList>(nodes));
  ASSERT_EQ(std::get<NodeList>(nodes).nodes.size(), 2u);
  EXPECT_EQ(std::get<NodeList>(nodes).nodes[1].address, Endpoint::v4(10, 0, 0, 2, 7000));
  EXPECT_EQ(bincode::from_bytes<std::vector<std::string>>(data_of(GetStoreList{}, reference_version)),
            (std::vector<std::string>{"plain", "tree"}));
  EXPECT_EQ(bincode::from_bytes<std::uint32_t>(data_of(GetRecovery{}, reference_version)), backend.state().epoch());
  EXPECT_EQ(data_of(GetCacheInfo{}, reference_version), "");
  for (const SdRequest& request : {SdRequest(EnableRecover{}), SdRequest(FlushDelCache{1}), SdRequest(DeleteCache{1}),
                                   SdRequest(CachePurge{}), SdRequest(Cleanup{})})
    EXPECT_EQ(ask(request, reference_version), ResponseResult(Success{}));
}

TEST_F(ServiceTest, ACheckGoesToTheOwnerInStepsAndItsCountsComeBack) {
  format();
  const Vid vid = create("v", 10 * limits::object_size);
  const auto untouched = bincode::from_bytes<VdiCheckReport>(data_of(VdiCheck{"v", 0}));
  ASSERT_TRUE(untouched);
  EXPECT_EQ(untouched->next, 10u) << "nobody ever served it";
  EXPECT_TRUE(backend.done.empty());

  backend.apply(cluster::TakeOwnership{vid, 1, 1, 0});
  CheckAnswer answer;
  answer.next = 7;
  answer.counts.copies = 12;
  answer.counts.lost = 2;
  backend.check_answer = encode(answer);
  const auto report = bincode::from_bytes<VdiCheckReport>(data_of(VdiCheck{"v", 4}));
  ASSERT_TRUE(report);
  EXPECT_EQ(report->next, 7u);
  EXPECT_EQ(report->end, 10u);
  EXPECT_EQ(report->copies, 12u);
  EXPECT_EQ(report->lost, 2u);
  ASSERT_EQ(backend.done.size(), 1u);
  EXPECT_EQ(backend.done[0].kind, IoRequest::Kind::check);
  EXPECT_EQ(backend.done[0].offset, 4u * limits::object_size);
  EXPECT_EQ(backend.done[0].length, 6u) << "objects, up to the end of the disk";

  backend.check_answer = "short";
  EXPECT_EQ(error_of(VdiCheck{"v", 0}), SdError::system_error);
  EXPECT_EQ(error_of(VdiCheck{"v", 11}), SdError::invalid_parms);
  EXPECT_EQ(error_of(VdiCheck{"other", 0}), SdError::no_vdi);
}

TEST_F(ServiceTest, WhatHasNoNameAnyMoreIsCheckedByItsNumber) {
  format();
  const Vid vid = create("v", 2 * limits::object_size);
  backend.apply(cluster::TakeOwnership{vid, 1, 1, 0});
  ask(VdiClone{"v", "w"});
  const auto tree = bincode::from_bytes<VdiTreePage>(data_of(VdiTree{}));
  ASSERT_TRUE(tree);
  ASSERT_EQ(tree->hidden.size(), 1u);
  EXPECT_EQ(tree->hidden[0].vid, vid);
  backend.check_answer = encode(CheckAnswer{});
  EXPECT_TRUE(bincode::from_bytes<VdiCheckReport>(data_of(EntryCheck{vid, 0})));
  ASSERT_EQ(backend.done.size(), 1u);
  EXPECT_EQ(backend.done[0].vid, vid);
  EXPECT_EQ(error_of(EntryCheck{0, 0}), SdError::no_vdi);
}

TEST_F(ServiceTest, RecoveryIsSwitchedAndThrottledForAll) {
  format();
  EXPECT_EQ(ask(DisableRecover{}, reference_version), ResponseResult(Success{}));
  EXPECT_TRUE(backend.state().recovery_off);
  EXPECT_EQ(ask(EnableRecover{}), ResponseResult(Success{}));
  EXPECT_FALSE(backend.state().recovery_off);
  EXPECT_EQ(ask(SetThrottle{5, 7}), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().recovery_rates, (cluster::RecoveryRates{5, 7}));
  EXPECT_EQ(ask(SetRecovery{2, 500, true}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().recovery_rates.busy, 16u << 20) << "two objects in half a second";
  EXPECT_EQ(ask(SetRecovery{2, 500, false}, reference_version), ResponseResult(Success{}));
  EXPECT_EQ(backend.state().recovery_rates.busy, 0u);
}

TEST_F(ServiceTest, ListsComeInPages) {
  format();
  for (std::uint32_t i = 0; i < max_listed_vdis + 2; ++i)
    ASSERT_EQ(backend.apply(cluster::CreateVdi{"v" + std::to_string(i), mb, 0}).status, Status::ok);
  const auto first = bincode::from_bytes<VdiPage>(data_of(VdiList{}));
  ASSERT_TRUE(first);
  EXPECT_EQ(first->vdis.size(), max_listed_vdis);
  ASSERT_NE(first->next_vid, 0u);
  const auto second = bincode::from_bytes<VdiPage>(data_of(VdiList{first->next_vid, ""}));
  ASSERT_TRUE(second);
  EXPECT_EQ(second->vdis.size(), 2u);
  EXPECT_EQ(second->next_vid, 0u);
  const auto one = bincode::from_bytes<VdiPage>(data_of(VdiList{0, "v7"}));
  ASSERT_TRUE(one);
  ASSERT_EQ(one->vdis.size(), 1u);
  EXPECT_EQ(one->vdis[0].name, "v7");
}

TEST_F(ServiceTest, TheCheckFindsWhatIsWrong) {
  format();
  create("a", mb);
  backend.apply(cluster::MarkClean{backend.state().epoch()});
  EXPECT_THAT(check_cluster(backend.state(), backend.status()).findings, IsEmpty());
  backend.apply(cluster::Remove{3, 1, false});
  backend.status_.leader_id = 0;
  backend.status_.serving = false;
  backend.status_.trouble = "no lease";
  backend.status_.full = true;
  std::string all;
  for (const Finding& finding : check_cluster(backend.state(), backend.status()).findings) all += finding.text + "\n";
  for (const auto* part : {"10.0.0.3:7000 is down", "no leader", "no lease", "1 VDI needs more copies",
                           "recovery is in progress", "is full"})
    EXPECT_THAT(all, HasSubstr(part));
}

// --- The stream

TEST_F(ServiceTest, BytesMayComeInAnyPieces) {
  format();
  create("a", 8 * mb);
  const std::string data(200'000, 'x');
  const std::string bytes = frame(encode_request({own_version, 0, 1}, VdiWrite{"a", 0, false, {}}, data)) +
                            frame(encode_request({own_version, 0, 2}, VdiFlush{"a"})) +
                            frame(encode_request({own_version, 0, 3}, StatSheep{}));
  for (const std::size_t step : {std::size_t{1}, std::size_t{7}, std::size_t{70'001}}) {
    EXPECT_EQ(send(bytes, 1, step), bytes.size());
    ASSERT_EQ(backend.requested.size(), 2u);
    std::string got;
    for (const Slice& slice : backend.requested[0].second.data) got += slice.text();
    EXPECT_EQ(got, data);
    backend.work(service, effects);
    EXPECT_EQ(responses().size(), 3u);
  }
}

TEST_F(ServiceTest, SmallWritesArriveInOneAlignedSlice) {
  format();
  create("a", 8 * mb);
  send(frame(encode_request({own_version, 0, 1}, VdiWrite{"a", 0, false, {}}, std::string(65536, 'x'))));
  ASSERT_EQ(backend.requested.size(), 1u);
  ASSERT_EQ(backend.requested[0].second.data.size(), 1u);
  EXPECT_EQ(reinterpret_cast<std::uintptr_t>(backend.requested[0].second.data[0].data()) % 4096, 0u);
  backend.work(service, effects);
}

TEST_F(ServiceTest, MemoryFollowsTheBytesNotTheClaim) {
  const std::size_t before = pool.outstanding_bytes();
  const std::string bytes = frame(encode_request({own_version, 0, 1}, WriteObj{0, 0, {}}, std::string(32 * mb, 'x')));
  send(std::string_view(bytes).substr(0, 100));
  EXPECT_LE(pool.outstanding_bytes() - before, 64u << 10);
  send(std::string_view(bytes).substr(100, mb));
  EXPECT_LE(pool.outstanding_bytes() - before, 2 * mb + (64u << 10));
}

TEST_F(ServiceTest, MalformedAndUnknownFramesAreAnsweredAndTheNextOneIsUnderstood) {
  std::string unknown = encode_request({reference_version, 0, 1}, Unsupported{25}) + std::string(100'000, 'x');
  std::string malformed = encode_request({reference_version, 0, 2}, ReleaseVdi{"a"}) + "more";
  std::string too_long = encode_request({reference_version, 0, 3}, ReleaseVdi{"a"}) + std::string(100'000, 'x');
  std::string lying = encode_request({reference_version, 0, 4}, WriteObj{1, 0, {}}, "data") + "more";
  std::string good = encode_request({reference_version, 0, 5}, StatSheep{});
  for (const std::size_t step : {std::size_t{1}, std::size_t{1000}, SIZE_MAX}) {
    send(frame(unknown) + frame(malformed) + frame(too_long) + frame(lying) + frame(good), 1, step);
    const auto answers = responses();
    ASSERT_EQ(answers.size(), 5u);
    EXPECT_EQ(answers[0].result, ResponseResult(Error{SdError::no_support}));
    for (int i = 1; i <= 3; ++i)
      EXPECT_EQ(answers[static_cast<std::size_t>(i)].result, ResponseResult(Error{SdError::invalid_parms})) << i;
    for (std::uint32_t i = 0; i < 5; ++i) EXPECT_EQ(answers[i].id, i + 1);
    EXPECT_TRUE(std::holds_alternative<NodeInfo>(answers[4].result));
  }
}

TEST_F(ServiceTest, FramesThatCannotBeRequestsCloseTheConnection) {
  const std::vector<std::string> broken = {std::string(4, '\0'), std::string("\0\0\0\x0c", 4),
                                           std::string("\x04\0\0\x01", 4), "\xff\xff\xff\xff"};
  for (const std::string& bytes : broken) {
    service.open(2);
    effects = {};
    send(bytes, 2);
    EXPECT_THAT(effects.close, ElementsAre(2));
    EXPECT_TRUE(service.receive_buffer(2).empty());
    service.on_closed(2, backend, effects);
  }
}

TEST_F(ServiceTest, RequestsInFlightAreBounded) {
  format();
  create("a", mb);
  std::string bytes;
  for (std::uint32_t i = 0; i < 20; ++i) bytes += frame(encode_request({own_version, 0, i}, VdiRead{"a", 0, 512}));
  const std::size_t each = bytes.size() / 20;
  EXPECT_EQ(send(bytes), 16 * each);
  EXPECT_EQ(backend.requested.size(), 16u);
  effects = {};
  backend.work(service, effects);
  EXPECT_THAT(effects.resume, ElementsAre(1));
  EXPECT_EQ(send(std::string_view(bytes).substr(16 * each)), 4 * each);
  backend.work(service, effects);
  EXPECT_EQ(responses().size(), 20u);
}

TEST_F(ServiceTest, AClientThatDoesNotReadItsAnswersIsNotReadFrom) {
  format();
  create("a", 100 * mb);
  std::size_t taken = 0;
  const std::string bytes = frame(encode_request({own_version, 0, 1}, VdiRead{"a", 0, 32u << 20}));
  for (int i = 0; i < 10; ++i) {
    if (send(bytes) == 0) break;
    ++taken;
    backend.work(service, effects);
  }
  EXPECT_LE(taken, 3u);
  effects = {};
  EXPECT_EQ(responses().size(), taken);
  service.on_drained(1, effects);
  EXPECT_THAT(effects.resume, ElementsAre(1));
  EXPECT_EQ(send(bytes), bytes.size());
  backend.work(service, effects);
}

TEST_F(ServiceTest, ResultsForAClosedStreamGoNowhere) {
  format();
  create("a", mb);
  service.open(2);
  send(frame(encode_request({own_version, 0, 1}, VdiRead{"a", 0, 512})), 2);
  send(frame(encode_request({own_version, 0, 2}, VdiDelete{"a"})), 2);
  service.on_closed(2, backend, effects);
  service.check_invariants();
  service.open(2);  // the number is used again
  effects = {};
  backend.work(service, effects);
  EXPECT_THAT(effects.output, IsEmpty());
  EXPECT_EQ(service.output(2)->size(), 0u);
}

// --- Memory

// Many clients and little memory, driven as the real driver does it: a stream that was once given an empty buffer is
// asked again only after a resume.
class CrowdedServiceTest : public ServiceTest {
 protected:
  static constexpr std::size_t memory = 8 * mb;
  static constexpr std::uint32_t piece = mb;

  struct Client {
    std::string to_send;
    bool takes_answers = true;
    bool asked = true;  // the driver may ask for a buffer
    std::size_t answers = 0;
  };

  CrowdedServiceTest() : ServiceTest(memory) {}
  void SetUp() override {
    ServiceTest::SetUp();
    format();
    create("a", 100 * mb);
  }
  void TearDown() override {
    for (const auto& [stream, client] : clients) service.on_closed(stream, backend, effects);
    backend.work(service, effects);
    ServiceTest::TearDown();
  }

  Client& connect(StreamId stream, const std::string& bytes) {
    service.open(stream);
    Client& client = clients[stream];
    client.to_send = bytes;
    return client;
  }
  static std::string reads(std::uint32_t count, std::uint32_t length = piece) {
    std::string bytes;
    for (std::uint32_t i = 0; i < count; ++i)
      bytes += frame(encode_request({own_version, 0, i}, VdiRead{"a", 0, length}));
    return bytes;
  }
  static std::string writes(std::uint32_t count) {
    std::string bytes;
    for (std::uint32_t i = 0; i < count; ++i)
      bytes += frame(encode_request({own_version, 0, i}, VdiWrite{"a", 0, false, {}}, std::string(piece, 'x')));
    return bytes;
  }
  void close(StreamId stream) {
    service.on_closed(stream, backend, effects);
    clients.erase(stream);
  }

  void receive(StreamId stream, Client& client) {
    while (client.asked && !client.to_send.empty()) {
      const auto buffer = service.receive_buffer(stream);
      if (buffer.empty()) {
        client.asked = false;
        break;
      }
      const std::size_t n = std::min(buffer.size(), client.to_send.size());
      std::memcpy(buffer.data(), client.to_send.data(), n);
      service.on_received(now, stream, n, backend, effects);
      client.to_send.erase(0, n);
    }
  }
  // Performs one round of everything. Returns false if nothing happened.
  bool round() {
    const std::size_t before = happened();
    for (auto& [stream, client] : clients) receive(stream, client);
    backend.work(service, effects);
    most_held = std::max(most_held, pool.outstanding_bytes());
    for (auto& [stream, client] : clients) {
      if (!client.takes_answers || service.output(stream)->empty()) continue;
      client.answers += responses(stream).size();
      service.on_drained(stream, effects);
    }
    service.check_invariants();
    for (const StreamId stream : std::exchange(effects.resume, {}))
      if (clients.contains(stream)) clients[stream].asked = true;
    for (const StreamId stream : std::exchange(effects.close, {})) {
      closed.push_back(stream);
      close(stream);
    }
    return happened() != before;
  }
  std::size_t happened() const {
    std::size_t sum = backend.done.size() + closed.size();
    for (const auto& [stream, client] : clients) sum += client.answers + client.asked - client.to_send.size();
    return sum;
  }
  void run() {
    while (round()) {
    }
  }

  std::map<StreamId, Client> clients;
  std::vector<StreamId> closed;
  std::size_t most_held = 0;
  Time now = seconds(1000);
};

TEST_F(CrowdedServiceTest, EveryClientGetsAllItsAnswersHoweverManyThereAre) {
  for (StreamId stream = 10; stream < 40; ++stream) connect(stream, reads(8));
  run();
  for (const auto& [stream, client] : clients) EXPECT_EQ(client.answers, 8u) << stream;
  EXPECT_LE(most_held, memory + mb);
}

// The first ones have a head start of their share, two answers; the order within a turn is that in which they ask anew.
TEST_F(CrowdedServiceTest, ClientsTakeTurns) {
  for (StreamId stream = 10; stream < 40; ++stream) connect(stream, reads(8));
  do {
    std::size_t least = SIZE_MAX, most = 0;
    for (const auto& [stream, client] : clients) {
      least = std::min(least, client.answers);
      most = std::max(most, client.answers);
    }
    EXPECT_LE(most, least + 4);
  } while (round());
}

TEST_F(CrowdedServiceTest, WritesAndReadsShareTheMemory) {
  for (StreamId stream = 10; stream < 30; ++stream) connect(stream, stream % 2 ? reads(8) : writes(8));
  run();
  for (const auto& [stream, client] : clients) EXPECT_EQ(client.answers, 8u) << stream;
  EXPECT_LE(most_held, memory + mb);
}

TEST_F(CrowdedServiceTest, ALargeRequestIsNotStarvedBySmallOnes) {
  for (StreamId stream = 10; stream < 30; ++stream) connect(stream, reads(16, 256u << 10));
  Client& large = connect(30, reads(1, 6 * mb));
  std::size_t rounds = 0;
  while (large.answers == 0 && round()) ++rounds;
  EXPECT_EQ(large.answers, 1u);
  EXPECT_LE(rounds, 4u);
  run();
  for (StreamId stream = 10; stream < 30; ++stream) EXPECT_EQ(clients[stream].answers, 16u) << stream;
}

TEST_F(CrowdedServiceTest, ClientsThatNeverReadMakeTheProcessHoldNoMoreThanTheBudget) {
  for (StreamId stream = 10; stream < 70; ++stream) connect(stream, reads(16)).takes_answers = false;
  run();
  EXPECT_LE(most_held, memory + mb);
  EXPECT_LE(backend.done.size() * piece, memory);
  // What needs little memory is answered all the same.
  connect(70, frame(encode_request({own_version, 0, 1}, VdiFlush{"a"})) +
                  frame(encode_request({own_version, 0, 2}, VdiList{})) + reads(3, 4096));
  run();
  EXPECT_EQ(clients[70].answers, 5u);
}

TEST_F(CrowdedServiceTest, OneClientThatNeverReadsLeavesThreeQuartersToTheOthers) {
  connect(10, reads(16)).takes_answers = false;
  run();
  EXPECT_EQ(backend.done.size() * piece, memory / 4);
  for (StreamId stream = 11; stream < 20; ++stream) connect(stream, reads(4));
  run();
  for (StreamId stream = 11; stream < 20; ++stream) EXPECT_EQ(clients[stream].answers, 4u) << stream;
}

TEST_F(CrowdedServiceTest, WhoeverClosesFreesItsShareAlsoWhileItWaits) {
  for (StreamId stream = 10; stream < 20; ++stream) connect(stream, reads(4)).takes_answers = false;
  connect(20, reads(4));
  run();
  EXPECT_EQ(clients[20].answers, 0u);
  for (StreamId stream = 14; stream < 20; ++stream) close(stream);  // these wait
  run();
  EXPECT_EQ(clients[20].answers, 0u);
  for (const StreamId stream : {10u, 11u}) close(stream);  // these hold
  run();
  EXPECT_EQ(clients[20].answers, 4u);
}

TEST_F(CrowdedServiceTest, WhatIsReadForAClientThatIsGoneCountsUntilItIsThere) {
  for (StreamId stream = 10; stream < 30; ++stream) {
    Client& client = connect(stream, reads(4));
    receive(stream, client);
    close(stream);
  }
  EXPECT_LE(backend.requested.size() * piece, memory);
  Client& waiting = connect(30, reads(4));
  receive(30, waiting);
  EXPECT_LE(backend.requested.size() * piece, memory);
  run();
  EXPECT_EQ(waiting.answers, 4u);
}

TEST_F(CrowdedServiceTest, WhoeverKeepsMemoryFromOthersAndDoesNothingLosesItsConnection) {
  for (StreamId stream = 10; stream < 13; ++stream) connect(stream, reads(4)).takes_answers = false;
  run();
  now += 2 * Patience::limit;
  service.on_time(now, effects);
  run();
  EXPECT_THAT(closed, IsEmpty()) << "nobody minds";
  connect(20, reads(4));
  for (Time passed = 0; passed <= Patience::limit; passed += seconds(1)) {
    run();
    EXPECT_EQ(clients[20].answers, 0u);
    EXPECT_THAT(closed, IsEmpty());
    OutQueue& slow = *service.output(10);
    slow.consume(std::min<std::size_t>(slow.size(), Patience::least_progress / 5));
    now += seconds(1);
    service.on_time(now, effects);
  }
  run();
  EXPECT_THAT(closed, ElementsAre(11, 12)) << "the first one is slow, but takes its answers";
  EXPECT_EQ(clients[20].answers, 4u);
}

TEST_F(CrowdedServiceTest, AClientThatWaitsForItselfAloneMayTakeItsTime) {
  connect(10, reads(8)).takes_answers = false;
  run();
  for (int i = 0; i < 100; ++i) {
    now += seconds(1);
    service.on_time(now, effects);
    run();
  }
  EXPECT_THAT(closed, IsEmpty());
  clients[10].takes_answers = true;
  run();
  EXPECT_EQ(clients[10].answers, 8u);
}

TEST_F(CrowdedServiceTest, AWriteThatNeverEndsLosesItsConnectionWhenOthersWait) {
  for (StreamId stream = 10; stream < 14; ++stream) connect(stream, writes(1).substr(0, 1000));
  for (StreamId stream = 14; stream < 18; ++stream) connect(stream, writes(1).substr(0, 1000));
  connect(20, reads(1));
  for (int i = 0; i < 40 && clients[20].answers == 0; ++i) {
    run();
    now += seconds(1);
    service.on_time(now, effects);
  }
  EXPECT_EQ(clients[20].answers, 1u);
  EXPECT_EQ(closed.size(), 6u) << "those that held memory, and those whose turn was before";
}

// --- Access

TEST_F(ServiceTest, EachRoleAsksForWhatItMay) {
  format();
  create("a", mb);
  create("b", mb);
  backend.apply(cluster::SetGrant{backend.state().find("a")->disk(), {"vm1", access::Use::read}});
  backend.plain = false;
  const auto may = [&](access::Role role, const SdRequest& request, std::string_view data = {}) {
    access::Principal who;
    who.role = role;
    who.name = "vm1";
    service.on_secured(1, who);
    const auto result = ask(request, own_version, data);
    const auto* failure = std::get_if<Failure>(&result);
    EXPECT_TRUE(!failure || failure->message.find(" may not ") != std::string::npos);
    return failure == nullptr;
  };
  using access::Role;
  for (const Role role : {Role::client, Role::monitor, Role::node, Role::admin, Role::cluster}) {
    const bool sees = role != Role::client, all = sees && role != Role::monitor;
    EXPECT_EQ(may(role, ClusterStatus{}), sees);
    EXPECT_EQ(may(role, VdiList{}), sees);
    EXPECT_EQ(may(role, VdiGrants{"a"}), sees);
    EXPECT_EQ(may(role, GraceTime{1}), all);
    EXPECT_EQ(may(role, VdiGrant{"a", "vm2", 2}), all);
    EXPECT_EQ(may(role, ReadObj{Oid::data(backend.state().find("a")->vid, 0).value, 0, 512}), all);
    EXPECT_EQ(may(role, VdiRead{"b", 0, 512}), all);
    EXPECT_EQ(may(role, VdiRead{"a", 0, 512}), all || role == Role::client);
    EXPECT_EQ(may(role, VdiMap{"a", 0, 1}), all || role == Role::client);
    EXPECT_EQ(may(role, VdiMap{"b", 0, 1}), all);
    EXPECT_EQ(may(role, DiskTraffic{}), sees);
    EXPECT_EQ(may(role, DiskCacheHits{}), sees);
    EXPECT_EQ(may(role, EntryTrack{backend.state().find("a")->vid, 0}), sees);
    EXPECT_EQ(need_of(VdiList{0, "a", true}).disk, nullptr) << "access to the VDI is not enough";
    EXPECT_EQ(may(role, NodeStop{}), all);
    EXPECT_EQ(may(role, VdiWrite{"a", 0, false, {}}, std::string(512, 'x')), all);
  }
}

TEST_F(ServiceTest, WhoHasNoKeyIsToldSoAndSentAway) {
  format();
  backend.plain = false;
  effects = {};
  const auto result = ask(ClusterStatus{});
  const auto* failure = std::get_if<Failure>(&result);
  ASSERT_TRUE(failure);
  EXPECT_THAT(failure->message, HasSubstr("authentication required"));
  EXPECT_THAT(effects.close, ElementsAre(1));
  service.open(2);
  send(frame(encode_request({own_version, 0, 1}, VdiWrite{"a", 0, false, {}}, std::string(1 << 20, 'x'))), 2, 4096);
  EXPECT_THAT(effects.close, ElementsAre(1, 2)) << "its data is not waited for";
  EXPECT_EQ(service.output(2)->size(), 0u);
}

TEST_F(ServiceTest, WhatChangesAnythingIsAudited) {
  format();
  effects = {};
  create("plain", mb);
  ASSERT_EQ(effects.log.size(), 1u);
  EXPECT_EQ(effects.log[0].level, LogLine::Level::info) << "of strangers there may be too many";
  EXPECT_EQ(effects.log[0].text, "unauthenticated client at this machine: create VDI 'plain' (size 1.0 MiB)");
  access::Principal alice;
  alice.role = access::Role::admin;
  alice.name = "alice";
  service.on_secured(1, alice);
  effects = {};
  ask(VdiList{});
  EXPECT_THAT(effects.log, IsEmpty());
  create("a", mb);
  ASSERT_EQ(effects.log.size(), 1u);
  EXPECT_EQ(effects.log[0].level, LogLine::Level::audit);
  EXPECT_EQ(effects.log[0].text, "admin alice: create VDI 'a' (size 1.0 MiB)");
}

TEST_F(ServiceTest, AClusterIsMadeSecureByWhoCanGoOnAfterwards) {
  format();
  EXPECT_EQ(error_of(ClusterSecure{true}), SdError::invalid_parms) << "who asks has no key";
  access::Principal alice;
  alice.role = access::Role::admin;
  service.on_secured(1, alice);
  EXPECT_EQ(error_of(ClusterSecure{true}), SdError::invalid_parms) << "nodes have none";
  for (auto& [node, member] : backend.state_.members) member.has_keys = true;
  EXPECT_EQ(ask(ClusterSecure{true}), ResponseResult(Success{}));
  EXPECT_TRUE(backend.state().secure);
}

TEST_F(ServiceTest, AnUnreadableEnvelopeGetsItsReasonAndKeepsTheConnection) {
  const auto refusal = [&](const SdRequest& request, const std::string& more = {}) {
    send(frame(encode_request({.tagged = true}, request) + more), 1, 7);
    const SdResponse response = responses().at(0);
    EXPECT_TRUE(response.tagged);
    return std::get<Failure>(response.result);
  };
  EXPECT_EQ(refusal(ClusterStatus{}, "\x78\x01").error, SdError::no_support);
  EXPECT_EQ(refusal(ClusterStatus{}, "\x78").error, SdError::invalid_parms);
  for (const std::size_t size : {wire::max_string + 1, max_tagged_body})
    EXPECT_THAT(refusal(VdiDelete{std::string(size, 'x')}).message, HasSubstr("too long"));
}

}  // namespace service_test
}  // namespace sd::client
