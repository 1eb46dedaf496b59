#include "sim/checkers/guest_errors.hpp"

#include <gtest/gtest.h>

namespace sd::sim {
namespace guest_errors_test {

struct GuestErrors : testing::Test {
  std::optional<Excuse> excuse(Status status, OpClass kind = OpClass::write, bool overwrite = false) const {
    return excuse_for({kind, status, seconds(10), seconds(11), overwrite}, config, seen);
  }
  Config config;
  Circumstances seen;
};

TEST_F(GuestErrors, AFaultThatIsOnlyEnabledExcusesNothing) {
  config.faults = ~FaultSet{0};
  config.remembered_writes = 2;
  for (const Status status : {Status::io_error, Status::no_space, Status::shutting_down, Status::invalid,
                              Status::not_supported, Status::read_only, Status::busy})
    EXPECT_FALSE(excuse(status)) << to_string(status);
  EXPECT_EQ(excuse(Status::not_supported, OpClass::fast_zeroes), Excuse::not_fast);
}

TEST_F(GuestErrors, DamageExcusesNothingWhileEveryCopyIsThere) {
  seen.struck = ~FaultSet{0};
  EXPECT_FALSE(excuse(Status::no_space));
  seen.note_shortage(seconds(9));
  EXPECT_EQ(excuse(Status::no_space), Excuse::full);
  EXPECT_FALSE(excuse(Status::io_error));
  seen.damage_without_spare = true;
  EXPECT_FALSE(excuse(Status::io_error)) << "no store has found any";
  EXPECT_FALSE(excuse(Status::shutting_down));
}

TEST_F(GuestErrors, ReportedDamageExcusesOnlyItsBlocks) {
  const auto read = [&](std::uint64_t sector) {
    return excuse_for({OpClass::read, Status::io_error, seconds(10), seconds(11), false, sector, 8}, config, seen);
  };
  seen.reported.note("object 0000000100000000: 1 damaged blocks, the first is 2");
  seen.reported.note("drive d: object 0000000100000002: cannot read its metadata");
  EXPECT_FALSE(read(16)) << "another copy is there";
  seen.damage_without_spare = true;
  for (const std::uint64_t sector : {16u, 16384u, 24568u}) EXPECT_EQ(read(sector), Excuse::no_spare_copy) << sector;
  for (const std::uint64_t sector : {8u, 24u, 8208u, 24576u}) EXPECT_FALSE(read(sector)) << sector;
}

TEST_F(GuestErrors, AnAbsenceOrAnOldRetryExcusesOnlyRequestsOfItsTime) {
  config.remembered_writes = 2;
  seen.old_retry_at = seen.long_absence_at = seconds(9);
  EXPECT_FALSE(excuse(Status::io_error));
  seen.old_retry_at = seconds(11);
  EXPECT_EQ(excuse(Status::io_error), std::nullopt);
  config.upgrade = Config::Upgrade::ahead;
  EXPECT_EQ(excuse(Status::io_error), Excuse::old_retry);
  EXPECT_FALSE(excuse(Status::io_error, OpClass::read));
  EXPECT_FALSE(excuse(Status::io_error, OpClass::flush));
  seen.long_absence_at = seconds(11);
  EXPECT_FALSE(excuse(Status::io_error, OpClass::read)) << "enough replicas were left";
  seen.too_few_until = seconds(11);
  EXPECT_EQ(excuse(Status::io_error, OpClass::read), Excuse::long_absence);
}

TEST_F(GuestErrors, OnlyAFlattenOrConversionExcusesARetryWhoseObjectKeepsEnoughRecords) {
  config.remembered_writes = max_recent;
  config.upgrade = Config::Upgrade::ahead;
  seen.old_retry_at = seconds(11);
  EXPECT_FALSE(excuse(Status::io_error));
  seen.detached_retry_at = seconds(11);
  EXPECT_EQ(excuse(Status::io_error), Excuse::old_retry);
  config.upgrade = Config{}.upgrade;
  EXPECT_FALSE(excuse(Status::io_error)) << "from level 5 on, a flatten waits for retries";
}

TEST_F(GuestErrors, AnAbsenceExcusesNothingAtTheNewestLevel) {
  seen.long_absence_at = seen.too_few_until = seconds(11);
  EXPECT_FALSE(excuse(Status::io_error, OpClass::read));
}

TEST_F(GuestErrors, TheLogMayRecordLostWritesOnlyAfterTooManyReplicasHaveFailed) {
  const GuestError error{.kind = OpClass::flush, .status = Status::io_error, .lost_writes_since = seconds(5)};
  seen.lost_volatile = true;
  seen.too_few_until = seconds(4);
  EXPECT_FALSE(excuse_for(error, config, seen));
  seen.too_few_until = seconds(6);
  EXPECT_EQ(excuse_for(error, config, seen), Excuse::lost_writes);
  seen.lost_volatile = false;
  EXPECT_FALSE(excuse_for(error, config, seen));
}

TEST_F(GuestErrors, RecordedDamageExcusesOnlyItsBlockWhileNoGoodCopyIsThere) {
  const auto read = [&](std::uint64_t sector) {
    return excuse_for({OpClass::read, Status::io_error, seconds(10), seconds(11), false, sector, 8}, config, seen);
  };
  config.copies = 3;
  seen.damage.add(17, 0);
  seen.damage.note_absent(1, seconds(5), seconds(11));
  seen.damage.note_absent(2, seconds(5), seconds(9));
  EXPECT_FALSE(read(16));
  seen.damage.note_absent(2, seconds(5), seconds(11));
  EXPECT_EQ(read(16), Excuse::no_good_copy);
  EXPECT_FALSE(read(8));
  EXPECT_FALSE(read(24));
}

TEST_F(GuestErrors, AFailedWriteLosesADamagedBlockOnlyIfTheGoodCopyLeftDuringIt) {
  config.copies = 2;
  seen.damage.add(17, 0);
  seen.damage.note_absent(1, seconds(5), seconds(9));
  seen.damage.note_failed_change(0, 32, seconds(6), config);
  EXPECT_FALSE(seen.damage.may_be_lost(0, 32));
  seen.damage.note_failed_change(0, 32, seconds(4), config);
  EXPECT_TRUE(seen.damage.may_be_lost(16, 1));
  EXPECT_FALSE(seen.damage.may_be_lost(0, 16) || seen.damage.may_be_lost(24, 8));
}

TEST_F(GuestErrors, ATightDriveExcusesOnlyWritesOfNewBlocks) {
  seen.struck = bit(FaultClass::tight);
  seen.note_shortage(seconds(9));
  EXPECT_EQ(excuse(Status::no_space), Excuse::tight);
  EXPECT_FALSE(excuse(Status::no_space, OpClass::write, true));
  for (const OpClass kind : {OpClass::read, OpClass::trim, OpClass::flush})
    EXPECT_FALSE(excuse(Status::no_space, kind));
}

}  // namespace guest_errors_test
}  // namespace sd::sim
