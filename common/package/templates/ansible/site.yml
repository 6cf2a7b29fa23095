# ansible-playbook -i INVENTORY site.yml
# The first host of the group makes the cluster, and the others join it. roles/distcloud/defaults has the variables.
- hosts: distcloud
  become: true
  gather_facts: false
  roles: [distcloud]
