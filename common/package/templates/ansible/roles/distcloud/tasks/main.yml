- name: Copy the package
  ansible.builtin.copy:
    src: "{{ distcloud_package }}"
    dest: /var/cache/distcloud.deb
    mode: "0644"
  when: distcloud_package != ""

# An image's package lists may be empty or old. A machine that has the libraries needs no mirror.
- name: Install the package
  when: distcloud_package != ""
  block:
    - name: Install it with the present package lists
      ansible.builtin.apt:
        deb: /var/cache/distcloud.deb
  rescue:
    - name: Update the package lists
      ansible.builtin.apt:
        update_cache: true
    - name: Install it with the new lists
      ansible.builtin.apt:
        deb: /var/cache/distcloud.deb

- name: See whether the machine is in a cluster
  ansible.builtin.shell: test -e /etc/distcloud/distcloud.conf && ! test -e /etc/distcloud/unfinished
  register: distcloud_member
  changed_when: false
  failed_when: distcloud_member.rc > 1
  check_mode: false

- name: Refuse to make a second cluster
  ansible.builtin.assert:
    that: ansible_play_hosts | map('extract', hostvars, ['distcloud_member', 'rc']) | min != 0
    fail_msg: Other hosts are in a cluster already. Set distcloud_first to one of them.
  when: distcloud_member.rc != 0 and inventory_hostname == distcloud_first

# The tokens that it prints go nowhere, and expire unused.
- name: Make the cluster
  ansible.builtin.shell: distcloud bootstrap {{ distcloud_options | map('quote') | join(' ') }} >/dev/null
  when: distcloud_member.rc != 0 and inventory_hostname == distcloud_first

- name: Invite the machine
  ansible.builtin.command: distcloud invite
  delegate_to: "{{ distcloud_first }}"
  register: distcloud_invitation
  no_log: true
  when: distcloud_member.rc != 0 and inventory_hostname != distcloud_first

# Without no_log the token would show in the task's result and in the host's log.
- name: Join the cluster
  ansible.builtin.command:
    argv: "{{ ['distcloud', 'join', '-'] + distcloud_options }}"
    stdin: "{{ distcloud_invitation.stdout }}"
  register: distcloud_joined
  no_log: true
  failed_when: false
  when: distcloud_invitation is not skipped

- name: Say why the machine has not joined
  ansible.builtin.fail:
    msg: "{{ distcloud_joined.stderr | default('distcloud join has not run') }}"
  when: distcloud_joined is not skipped and distcloud_joined.rc | default(1) != 0
