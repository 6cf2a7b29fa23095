package Distcloud::Proxmox::Schedules;

# A schedule of snapshots is stored with a directory, and a move takes only the files. So its record has the guest's
# schedules, each as {every, keep, disk, is_of_disk, is_inherited}. `disk` is an index in the renames: that disk has the
# schedule, or else its directory has. No move fails because of a schedule: the functions return notes for the user.

use v5.36;

use File::Basename qw(basename dirname);
use List::Util qw(any first max uniq);

use Distcloud::Proxmox::System qw(distcloud distcloud_report);

sub _listed ($directory) {
    return distcloud('snapshot', 'list', $directory)->{schedules}->@*;
}

sub _why () {
    return $@ =~ s/\n\z//r;
}

sub _of_directory ($directory, $paths) {
    my @found;
    for my $schedule (_listed($directory)) {
        my $name = basename($schedule->{path});
        my $is_of_disk = !$schedule->{each} && $name ne basename($directory);
        my $disk = first { $is_of_disk ? $paths->[$_] eq "$directory/$name" : dirname($paths->[$_]) eq $directory } 0 .. $#$paths;
        push(@found, { $schedule->%{qw(every keep)}, disk => $disk // next, is_of_disk => $is_of_disk ? 1 : 0,
            is_inherited => $schedule->{each} ? 1 : 0 });
    }
    return @found;
}

# Fills the record's {schedules} from these old directories of the guest.
sub note_down ($move, @directories) {
    my @paths = map { $_->[0] } $move->{renames}->@*;
    my @notes;
    for my $directory (@directories) {
        eval { push($move->{schedules}->@*, _of_directory($directory, \@paths)); 1 }
            or push(@notes, "any schedule of snapshots that $directory had is lost: " . _why());
    }
    return @notes;
}

# Several directories of a project become one, which has one schedule of a period, or one for each disk.
sub _merged (@schedules) {
    my @merged;
    for my $every (uniq(map { $_->{every} } @schedules)) {
        my @same = grep { $_->{every} eq $every } @schedules;
        my $whole = first { !$_->{is_of_disk} } @same;
        my $is_own = any { !$_->{is_inherited} } @same;
        push(@merged, $whole ? { %$whole, keep => max(map { $_->{keep} } @same), is_inherited => !$is_own } : @same);
    }
    return @merged;
}

# An inherited one is not set where the same is inherited.
sub _give ($schedule, $disk) {
    my $path = $schedule->{is_of_disk} ? $disk : dirname($disk);
    my @same = grep { $_->{every} eq $schedule->{every} && $_->{keep} == $schedule->{keep} } _listed(dirname($disk));
    return if any { $_->{each} ? $schedule->{is_inherited} : basename($_->{path}) eq basename($path) } @same;
    my $answer = distcloud_report('snapshot', 'schedule', $path, map { ("--$_", $schedule->{$_}) } qw(every keep));
    return $answer->{timer} || $answer->{cluster} ? () : "no timer runs the schedule of $path: see distcloud snapshot schedule --help";
}

sub _give_all ($move, $side, @schedules) {
    my @notes;
    for my $schedule (@schedules) {
        eval { push(@notes, _give($schedule, $move->{renames}[ $schedule->{disk} ][$side])); 1 }
            or push(@notes, "its schedule (--every $schedule->{every} --keep $schedule->{keep}) is lost: " . _why());
    }
    return @notes;
}

sub give_to_target ($move) {
    my %by_directory;
    push($by_directory{ dirname($move->{renames}[ $_->{disk} ][1]) }->@*, $_) for ($move->{schedules} // [])->@*;
    return _give_all($move, 1, map { _merged($by_directory{$_}->@*) } sort keys %by_directory);
}

# The old directories may have been removed, and made anew.
sub give_back ($move) {
    return _give_all($move, 0, grep { !$_->{is_inherited} } ($move->{schedules} // [])->@*);
}

1;
